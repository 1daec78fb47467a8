/**
 * Builds the files that run in browsers: the dashboard, which the daemon serves, and the script and style that go into
 * each benchmark report. Both contain uPlot, so an installed Henge needs no package for its charts.
 */
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const DASHBOARD = 'daemon/http/dashboard';
const REPORT = 'bench/html';

/** Returns the paths of the modules that the scripts contain. */
export async function buildPages(rolldown, source, target) {
  const uplot = dirname(createRequire(import.meta.url).resolve('uplot/package.json'));
  const read = (...path) => readFile(join(...path), 'utf8');
  // A report is passed on without dist/LICENSES, so the script itself carries the notice.
  const license = (await read(uplot, 'LICENSE')).trim();
  const notice = `/*! Contains uPlot, https://github.com/leeoniya/uPlot\n\n${license}\n*/\n`;
  const common = [await read(uplot, 'dist/uPlot.min.css'), await read(source, 'charts/charts.css')];
  const pages = [
    { folder: DASHBOARD, entry: `${DASHBOARD}/main.js`, script: 'main.js', style: 'style.css', format: 'esm' },
    { folder: REPORT, entry: 'charts/browser/report.ts', script: 'report.js', style: 'report.css', format: 'iife' },
  ];
  const modules = pages.map(async ({ folder, entry, script, style, format }) => {
    const bundle = await rolldown({ input: join(source, entry), platform: 'browser' });
    const [chunk] = (await bundle.generate({ format, minify: true, comments: false })).output;
    await mkdir(join(target, folder), { recursive: true });
    await writeFile(join(target, folder, script), notice + chunk.code);
    await writeFile(join(target, folder, style), [...common, await read(source, folder, style)].join('\n'));
    return chunk.moduleIds;
  });
  await cp(join(source, DASHBOARD, 'index.html'), join(target, DASHBOARD, 'index.html'));
  return (await Promise.all(modules)).flat();
}
