/**
 * Reads the output of `henge monitor`, as text or JSON (src/cli/requests/lines.ts). It has neither sizes nor TTLs, but
 * tells whether each read hit.
 */
import { linesIn } from './input.js';
import { Omissions, type Request, type TextReader } from './request.js';
import { parsed } from './trace-json.js';
import { kindNamed } from './trace-operations.js';

/** Time, node, client, duration, command, result, key. Single spaces occur within a cell. */
const LINE =
  /^ *\d{4}-\d\d-\d\dT[\d:.]+Z {2}\S+ {2}.{1,400}? {2}[\d.]+ (?:\S{1,2})?s {2}(\S+) {2,}(\S+(?: \S+)*)(?: {2,}(.*))?$/m;
const JSON_LINE = /^(?=.*"kind": ?"request")(?=.*"keyBytes":)/m;

/** The keys of tags, locks and chunks (native/store/reserved.h), as the monitor escapes them. */
const RESERVED = /\\(x00|u0000|0)henge:/;
/** The client sends these again, so they have another line. */
const RETRIED = ['moved', 'busy', 'not ready', 'not in sync'];

type Event = Partial<Record<'kind' | 'command' | 'result' | 'key' | 'count', unknown>>;

export const isHengeMonitor = (text: string): boolean => LINE.test(text) || JSON_LINE.test(text);

export function hengeMonitorReader(): TextReader {
  const omissions = new Omissions();
  return {
    columns: 'keys and operations from the output of henge monitor',
    warnings: [],
    omissions,
    *read(piece) {
      for (const { text, line } of linesIn(piece)) {
        const event = eventOf(text);
        if (event.kind === 'request') yield* requestsOf(event, omissions);
        else if (event.kind === 'dropped')
          omissions.lose('requests that the monitor dropped', Number(event.count) || 0);
        else if (event.kind === 'gap') omissions.add('gaps in the capture');
        else if (event.kind !== 'watching') omissions.unreadable(line);
      }
    },
  };
}

function* requestsOf({ command, result, key }: Event, omissions: Omissions): Generator<Request> {
  const kind = kindNamed(String(command));
  if (kind === undefined || typeof key !== 'string') return omissions.skip(String(command));
  if (RETRIED.includes(String(result)))
    return omissions.add('requests that are left out because a node sent them back');
  if (RESERVED.test(key)) return omissions.add("requests that are left out because they are for Henge's own keys");
  if (command === 'mget' || command === 'mset') omissions.add('MGET and MSET, of which the monitor shows one key');
  if (key.endsWith('…')) omissions.add('requests whose long keys the monitor cut, so that several may count as one');
  yield { id: key, kind, isHit: result === 'hit' || (result === 'miss' ? false : undefined) };
}

function eventOf(text: string): Event {
  if (text.startsWith('{')) return (parsed(text) as Event | undefined) ?? {};
  const [, command, result, key] = LINE.exec(text) ?? [];
  if (command !== undefined) return { kind: 'request', command, result, key };
  // Notices are in the file if standard error went there too.
  const count = /^Node \S+ dropped ([\d,]+) /.exec(text)?.[1];
  if (count !== undefined) return { kind: 'dropped', count: count.replaceAll(',', '') };
  if (text.startsWith('Gap: ')) return { kind: 'gap' };
  return text.startsWith('Monitoring node ') ? { kind: 'watching' } : {};
}
