/** `npm run bench -- merge BASE.json PARTS.json`: puts parts of `compare` that were measured again into a result. */
import { type Report, ReportError, readReport } from '../src/bench/report/index.js';

/** Begins the note that says where merged figures come from. */
export const MERGED = 'Measured in a later run';

/** The versions of Henge or of Node in the runs that a report was merged from, each once. */
export function versionsIn({ versions, notes = [] }: Report, name: 'henge' | 'node'): string[] {
  const told = new RegExp(`(?:with|,) ${name} (.+?)(?:, |\\.$)`);
  const later = notes.filter((note) => note.startsWith(MERGED)).map((note) => told.exec(note)?.[1]);
  return [...new Set([versions[name], ...later].map((version) => version ?? 'unknown'))];
}

/** A sentence for each merged run of another build of Henge, so that nobody takes all figures for those of one. */
export function otherBuildsIn(report: Report): string[] {
  const sentences = (report.notes ?? []).flatMap((note, at, notes) => {
    const [first = '', other] = versionsIn({ ...report, notes: [note] }, 'henge');
    if (other === undefined) return [];
    const measuredAgain = notes.slice(at + 1).flatMap((later) => (later.startsWith(MERGED) && partsIn(later)) || []);
    const parts = (partsIn(note) ?? ['all parts']).filter((part) => !measuredAgain.includes(part)).join(', ');
    if (parts === '') return [];
    return `The figures of ${parts} are from Henge ${other}; the full run used ${first}.`;
  });
  return [...new Set(sentences)];
}

const partsIn = (command: string): string[] | undefined => /--only[ =](\S*[^\s,])/.exec(command)?.[1]?.split(',');

/** The parts whose notes do not call them by their names. */
const PART_OF_SUBJECT: Readonly<Record<string, string>> = {
  'A partition': 'partition',
  'A slow node': 'slow',
  Forwarding: 'forwarding',
  Goodput: 'goodput',
  'The hit ratio': 'hits',
};

/** The part that has no figures, or no reliable ones, according to this note. */
function partMissedIn(note: string): string | undefined {
  const [, name, subject = ''] = /^(?:The part "([^"]+)"|(.+?)) (?:failed|was not measured)/.exec(note) ?? [];
  return name ?? PART_OF_SUBJECT[subject];
}

/** @throws ReportError if the two runs do not fit together */
export async function mergeFiles(baseFile: string, laterFile: string): Promise<Report> {
  const [base, later] = [await readReport(baseFile), await readReport(laterFile)];
  const flaw = flawOf(base, later);
  if (flaw !== undefined) throw new ReportError(laterFile, `it cannot be merged into ${baseFile}: ${flaw}`);
  return merged(base, later);
}

function flawOf(base: Report, later: Report): string | undefined {
  if (base.kind !== 'compare' || later.kind !== 'compare') return 'both must be results of compare';
  if (base.isQuick !== later.isQuick) return 'only one of them is a --quick run';
  if (base.machine.cpu !== later.machine.cpu || base.machine.cores !== later.machine.cores)
    return 'the machines differ';
  if (later.cases.length + later.curves.length === 0) return 'it has no figures';
  const renamed = later.contenders.find(
    ({ id, name, isHenge }) => !isHenge && base.contenders.some((old) => old.id === id && old.name !== name),
  );
  return renamed && `${renamed.name} had another version there`;
}

/** The head stays that of `base`. A note gives the command, date and versions of the figures of `later`. */
function merged(base: Report, later: Report): Report {
  const events = new Set(later.timelines.map(({ event }) => event));
  const parts = partsIn(later.command);
  const isMadeUp = (note: string) => {
    const part = partMissedIn(note);
    return part !== undefined && (parts === undefined || parts.includes(part) || parts.includes('all'));
  };
  // A note replaces one that begins with the same two sentences, whatever their numbers.
  const wordingOf = (note: string) =>
    note
      .split('. ', 2)
      .join(' ')
      .replace(/[\d,.]+/g, '');
  const wordings = new Set(later.notes?.map(wordingOf));
  const kept = (base.notes ?? []).filter(
    (note) => !isMadeUp(note) && (note.startsWith(MERGED) || !wordings.has(wordingOf(note))),
  );
  const versions = Object.entries(later.versions).map((pair) => pair.join(' '));
  const command = later.command.replace(/ --(json|html)[ =].*?(?= --|$)/g, '');
  return {
    ...base,
    settings: { ...base.settings, ...later.settings },
    contenders: replaced(base.contenders, later.contenders).map((one) => ({
      ...one,
      settings: { ...base.contenders.find(({ id }) => id === one.id)?.settings, ...one.settings },
    })),
    cases: replaced(base.cases, later.cases),
    curves: replaced(base.curves, later.curves),
    timelines: [...base.timelines.filter(({ event }) => !events.has(event)), ...later.timelines],
    notes: [
      ...kept,
      ...(later.notes ?? []),
      `${MERGED}: ${command}, on ${later.at.slice(0, 10)}, with ${versions.join(', ')}.`,
    ],
  };
}

/** An entry keeps its place, and new ones come last. */
function replaced<T extends { readonly id: string }>(old: readonly T[], fresh: readonly T[]): T[] {
  return [...new Map([...old, ...fresh].map((one) => [one.id, one])).values()];
}
