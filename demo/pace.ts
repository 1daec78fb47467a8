/**
 * Paces the visitors. They share one machine with the nodes, and on a saturated machine a hit would mostly measure the
 * wait for a processor. So the pauses between look-ups shrink while hits are quick, and grow when they are not.
 */

/** A hit that takes longer has waited in a queue. */
const QUEUED_MS = 2;
/** The pace drops if more of a window's hits have waited. */
const QUEUED_SHARE_MAX = 0.25;
const WINDOW_MS = 200;
const FASTER = 0.85;
const SLOWER = 1.25;
/** With 128 visitors, the longest pause still gives 500 look-ups a second. */
const PAUSE_MS = { min: 2, first: 60, max: 250 };

export class Pace {
  /** The mean pause of a visitor between two look-ups. */
  pauseMs = PAUSE_MS.first;
  #window = { endsAtMs: 0, hits: 0, queued: 0 };

  noteHit(latencyMs: number, nowMs: number): void {
    const window = this.#window;
    window.hits++;
    if (latencyMs > QUEUED_MS) window.queued++;
    if (nowMs < window.endsAtMs) return;
    const factor = window.queued > QUEUED_SHARE_MAX * window.hits ? SLOWER : FASTER;
    this.pauseMs = Math.min(PAUSE_MS.max, Math.max(PAUSE_MS.min, this.pauseMs * factor));
    this.#window = { endsAtMs: nowMs + WINDOW_MS, hits: 0, queued: 0 };
  }
}
