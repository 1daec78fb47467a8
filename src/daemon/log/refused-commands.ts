/**
 * Logs the commands that the Redis port has refused. Workers only count them, and the primary process looks at the
 * counts. Each period has one line for a reason and command, and only a few lines in all. The rest waits for a later
 * period.
 */
import { subjectOf, sumRefusals } from '../../status/refused-commands.js';
import type { NativeRefusedCommands, RefusedCommand } from '../../store/index.js';
import type { Logger } from './log.js';

const PERIOD_MS = 60_000;
/** Lines in a period. */
const LINES_MAX = 10;
const NEVER = { count: 0, period: 0 };

export class RefusedCommandsLog {
  /** By reason and command: the count and the period of its last line. */
  readonly #logged = new Map<string, typeof NEVER>();
  #period = { number: 0, untilMs: 0, lines: 0 };

  constructor(
    private readonly counts: NativeRefusedCommands,
    private readonly log: Pick<Logger, 'warn'>,
  ) {}

  look(nowMs: number): void {
    if (nowMs >= this.#period.untilMs) {
      this.#period = { number: this.#period.number + 1, untilMs: nowMs + PERIOD_MS, lines: 0 };
    }
    const period = this.#period;
    const lastOf = (row: RefusedCommand) => this.#logged.get(subjectOf(row)) ?? NEVER;
    const commands = this.counts
      .refusedCommands(false)
      .filter((row) => row.count > lastOf(row).count && lastOf(row).period < period.number)
      .sort((a, b) => lastOf(a).period - lastOf(b).period)
      .slice(0, LINES_MAX - period.lines);
    if (commands.length === 0) return;
    period.lines += commands.length;
    for (const row of sumRefusals([{ commands, clients: this.counts.refusedCommands(true) }])) {
      const { reason, command, count, clients, text, remedy } = row;
      this.log.warn(
        { event: 'redis-refused', reason, command, clients, refusals: count - lastOf(row).count },
        `refused the Redis command ${command} of ${clients.join(', ') || 'a client'}: ${text}. ${remedy}`,
      );
      this.#logged.set(subjectOf(row), { count, period: period.number });
    }
  }
}
