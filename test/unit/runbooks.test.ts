/** The index of the runbooks leads from every alert to the section that says what to do. */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

interface Rule {
  readonly alert: string;
  readonly annotations: { readonly runbook: string };
}

const RUNBOOKS = 'docs/operating/runbooks.md';
const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

/** Each alert of the index, with the page and the anchor that its row links to. */
const INDEX = Array.from(read(RUNBOOKS).matchAll(/^\| (`Henge.*) \| \[.*\]\((.*)#(.*)\) \|$/gm)).flatMap(
  ([, alerts = '', file, anchor]) => {
    const page = file ? posix.join(posix.dirname(RUNBOOKS), file) : RUNBOOKS;
    return (alerts.match(/\w+/g) ?? []).map((alert) => ({ alert, page, anchor }));
  },
);

function anchorsOf(page: string): string[] {
  return Array.from(read(page).matchAll(/^#+ (.+)$/gm), ([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

test('the index has every alert once, with the section that its annotation names', () => {
  const { groups } = parse(read('deploy/monitoring/alerts.yaml')) as { groups: { rules: Rule[] }[] };
  const rules = groups.flatMap((group) => group.rules);
  expect(INDEX.map(({ alert, page, anchor }) => `${alert} ${page}#${anchor}`).sort()).toEqual(
    rules.map(({ alert, annotations }) => `${alert} ${annotations.runbook}`).sort(),
  );
});

test('every link of the index leads to a heading', () => {
  expect(INDEX.filter(({ page, anchor = '' }) => !anchorsOf(page).includes(anchor))).toEqual([]);
});
