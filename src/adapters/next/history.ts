/**
 * Keeps the invalidations that a process knows of in a file, for the next process in the app's folder. A cluster that
 * has lost its data looks like a new one, and without the file the build's outdated pages would come back.
 */
import { randomUUID } from 'node:crypto';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { sleep } from '../../client/base/real-time.js';
import type { History, Journal } from '../../next-journal/journal.js';
import { Ledger, type Row } from '../../next-journal/ledger.js';
import { contentOf } from './fingerprint.js';

/** A process that is killed loses the invalidations of this long. */
const SAVE_MS = 250;

export class HistoryFile {
  readonly #draft: string;
  #savedState = '';

  /** `own` has the invalidations of this process, which the journal may lack. */
  constructor(
    private readonly path: string,
    private readonly journal: Journal,
    private readonly own: Ledger,
  ) {
    this.#draft = `${path}.${randomUUID()}`;
    const history = historyIn(path);
    if (history !== undefined) journal.inherit(history);
  }

  /** Keeps the file current for the life of the process. The folder may be read-only, so no failure is reported. */
  async keep(): Promise<never> {
    process.once('exit', () => this.#saveAtExit());
    for (;;) {
      await sleep(SAVE_MS, { ref: false });
      const state = this.#state;
      if (state === this.#savedState) continue;
      await this.#save().catch(() => rm(this.#draft, { force: true }).catch(() => {}));
      this.#savedState = state;
    }
  }

  get #state(): string {
    return [this.journal.rowsSince, this.journal.ledger.changes, this.own.changes].join();
  }

  get #text(): string {
    const all = new Ledger();
    for (const row of [...this.own.rows, ...this.journal.ledger.rows]) all.add(row);
    const since = Math.max(this.journal.rowsSince, this.own.forgottenUntil, all.forgottenUntil);
    return JSON.stringify({ since, rows: all.rows } satisfies History);
  }

  async #save(): Promise<void> {
    await mkdir(dirname(this.path), { recursive: true });
    await writeFile(this.#draft, this.#text);
    await rename(this.#draft, this.path);
  }

  #saveAtExit(): void {
    if (this.#state === this.#savedState) return;
    try {
      mkdirSync(dirname(this.path), { recursive: true });
      // A save may be under way in the usual draft.
      writeFileSync(`${this.#draft}.last`, this.#text);
      renameSync(`${this.#draft}.last`, this.path);
    } catch {
      // The folder is read-only.
    }
  }
}

const isRow = (row: Row): boolean =>
  row.length === 4 && /^[\w-]{11}$/.test(row[0]) && row.slice(1).every(Number.isFinite);

/** Undefined: there is no file, or it is damaged. */
function historyIn(path: string): History | undefined {
  try {
    const history: History = JSON.parse(String(contentOf(path)));
    return Number.isFinite(history.since) && history.rows.every(isRow) ? history : undefined;
  } catch {
    return undefined;
  }
}
