/**
 * Completes knip.json. Knip expects a package's manifest above the files that import it, so it is told of the packages
 * in dependencies/. test/unit/tidy.test.ts finds the unused ones among them.
 */
import { readFileSync } from 'node:fs';
import { dependenciesOf } from './dependencies.mjs';

const { $schema, exclude, ...root } = JSON.parse(readFileSync(new URL('../knip.json', import.meta.url), 'utf8'));
root.ignoreDependencies.push(...['dependencies/shipped', 'dependencies/testing'].flatMap(dependenciesOf));

export default { exclude, workspaces: { '.': root }, ignoreWorkspaces: ['dependencies/*'] };
