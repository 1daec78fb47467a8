/** Has the workers' measurements judged (status/overload.ts), and logs when an overload begins and ends. */
import type { ControlPlane } from '../../cluster/index.js';
import { standingOf } from '../../ring/index.js';
import { type Overload, OverloadDetector, ROUND_MS } from '../../status/overload.js';
import { Beat } from '../../system/clock.js';
import type { Logger } from '../log/log.js';
import type { Supervisor } from './supervisor.js';

export class OverloadMonitor {
  /** Undefined while nothing is full. */
  overload: Overload | undefined;
  readonly #detector = new OverloadDetector();
  /** Workers report on this beat too. A look between two beats sees each report exactly once. */
  readonly #beat = new Beat(ROUND_MS, () => setTimeout(() => this.#look(), ROUND_MS / 2).unref());

  constructor(
    private readonly supervisor: Supervisor,
    private readonly plane: ControlPlane,
    private readonly log: Logger,
  ) {}

  close(): void {
    this.#beat.close();
  }

  #look(): void {
    const { rf, next, isFilling = false, members } = this.plane.view;
    const isMoving = next !== undefined || isFilling || members.some((member) => standingOf(member) === 'returning');
    const { slowedWrites } = this.supervisor.report();
    const before = this.#detector.full;
    this.#detector.look({ workers: this.supervisor.pressures, slowedWrites, rf, isMoving });
    const { full } = this.#detector;
    const [slowest] = this.plane.member.copies.links.toSorted((a, b) => b.lagMs - a.lagMs);
    const copy = full.includes('replication') && slowest?.lagMs ? slowest.peer : undefined;
    this.overload = full.length === 0 ? undefined : { full, copy };
    if (String(full) === String(before)) return;
    if (full.length === 0) this.log.info({ event: 'overload-ended' }, 'this node is no longer overloaded');
    else
      this.log.warn({ event: 'overloaded', full }, `this node is overloaded: ${full.join(', ')} (see: henge status)`);
  }
}
