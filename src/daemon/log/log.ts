/** The daemon's log: pino, one JSON object per line and event; on a terminal the same, made readable. */
import { type LogFn, type Logger, pino } from 'pino';
import { harmless } from '../../formats/printable.js';
import { LogOutput } from './output.js';
import type { Timeline } from './timeline.js';

export type { Logger };

/** The part of a log that another thread can offer by messages. */
export type ProblemLog = Readonly<Record<'warn' | 'error', (fields: object, text: string) => void>>;

export function createLog(bindings: Readonly<Record<string, unknown>>, level: string, timeline?: Timeline): Logger {
  const options = {
    level,
    base: bindings,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
    hooks: {
      logMethod(this: Logger, words: Parameters<LogFn>, write: LogFn, importance: number) {
        timeline?.note(words, importance);
        write.apply(this, words);
      },
    },
  };
  const output = new LogOutput();
  return pino(options, process.stdout.isTTY ? { write: (line) => output.write(readable(line)) } : output);
}

/** For parts of a node that a command uses. */
export const silentLog = (): Logger => pino({ level: 'silent' });

/** A line as a terminal shows it: `12:03:04 WARN: b does not respond (peer: "b")`, then the stack of an error. */
export function readable(line: string): string {
  // The node and its processes are the same in every line, and the message says what the event is.
  const { time, level, msg, err, node, pid, worker, event, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const clock = new Date(String(time)).toTimeString().slice(0, 8);
  const importance = level === 'info' ? '' : ` ${String(level).toUpperCase()}:`;
  const details = Object.entries(fields).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  const stack = (err as Error | undefined)?.stack;
  const shown = details.length === 0 ? '' : ` (${details.join(', ')})`;
  // A field may be a stranger's text, such as the user name of a failed sign-in. Its line breaks must not begin a new
  // line of the log.
  const first = `${clock}${importance} ${msg}${shown}`.replaceAll('\n', '\\n');
  return harmless(`${first}\n${stack === undefined ? '' : `${stack}\n`}`);
}
