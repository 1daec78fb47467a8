/**
 * The parts that measure what an app gets: the calls that the manual recommends, an Express app and a Next.js app.
 * They run on one node, or as people deploy (stage.ts). The app has the load's cores to itself.
 */
import { obstacleToShaping } from '../../../rig/network/index.js';
import { packageVersion } from '../../../rig/versions.js';
import type { Part } from '../part.js';
import { callsApp, pacedCallsApp } from './calls.js';
import { expressApp, pacedExpressApp } from './express.js';
import { nextApp } from './next.js';
import { type App, type Form, openStage } from './stage.js';

const APPS: readonly App[] = [pacedExpressApp, pacedCallsApp, callsApp, expressApp, nextApp];

export const APP_PARTS: readonly Part[] = APPS.flatMap((app) =>
  Object.entries(app.seconds).map(([form, seconds]) => partOf(app, form as Form, seconds)),
);

function partOf(app: App, form: Form, seconds: Readonly<Record<'full' | 'quick', number>>): Part {
  const isSecondForm = form === 'deployed' && 'local' in app.seconds;
  const name = isSecondForm ? `${app.name}-deployed` : app.name;
  return {
    name,
    seconds: ({ isQuick }) => seconds[isQuick ? 'quick' : 'full'],
    async run(context) {
      const obstacle = form === 'deployed' ? obstacleToShaping() : undefined;
      if (obstacle !== undefined) return { notes: [`The part "${name}" was not measured: ${obstacle}.`] };
      for (const one of ['redis', ...(form === 'deployed' ? ['ioredis'] : []), ...app.packages]) {
        context.version(one === 'redis' ? 'node-redis' : one, packageVersion(one) ?? 'unknown');
      }
      context.progress(`${name}: starting the servers`);
      const stage = await openStage(context, name, form);
      const cases = await app.measure(context, stage);
      const { contenders, settings, notes } = await stage.describe(cases);
      return { cases, contenders, settings: { ...app.settings, ...settings }, notes: [...notes, ...app.notes] };
    },
  };
}
