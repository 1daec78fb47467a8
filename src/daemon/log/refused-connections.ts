/**
 * Counts and logs the connections that a process turns away for want of file descriptors, or for their certificate,
 * and the HTTP requests that it has no room for.
 *
 * Anybody who reaches a port can cause refusals, so the log has a limit: in each period one line for each address and
 * reason, and only a few of those. The metrics count all.
 */
import type { NativeRefusals } from '../../store/index.js';
import type { Logger } from './log.js';

const PERIOD_MS = 60_000;
/** Lines of one event in a period. */
const LINES_MAX = 10;

/** OpenSSL's reasons for refusing the other end's certificate. An alert is the other end's refusal. */
const ABOUT_CERTIFICATE = /^(?!.*alert).*(certificate|\bCA\b|subtree|constraint|critical extension|key usage)/;
const ADVICE: readonly (readonly [reason: RegExp, advice: string])[] = [
  [/did not return|no certificate/, 'give it a certificate that --tls-ca has signed'],
  [/expired|not yet valid/, "renew the certificate, or correct this machine's clock"],
  [/issuer|self.signed|signature/, 'its authority is not in --tls-ca'],
];

export interface RefusalCounts {
  readonly outOfDescriptors: number;
  readonly certificatesRefused: number;
}

/** What the HTTP thread reports. */
export type HttpRefusals = Pick<Refusals, 'descriptors' | 'handshake' | 'certificate' | 'dropped'>;

export class Refusals {
  droppedRequests = 0;
  readonly #counts = { outOfDescriptors: 0, certificatesRefused: 0 };
  /** By event: the subjects that were logged in its period, and the refusals since its last line. */
  readonly #periods = new Map<string, { untilMs: number; subjects: Set<string>; unlogged: number }>();

  constructor(
    private readonly log: Pick<Logger, 'warn'>,
    private readonly nowMs = (): number => performance.now(),
  ) {}

  get counts(): RefusalCounts {
    return { ...this.#counts };
  }

  /** Takes what a worker's native code has refused. `limit` is the process's limit of open files. */
  take({ outOfDescriptors, handshakes }: NativeRefusals, limit: number): void {
    if (outOfDescriptors > 0) this.descriptors(outOfDescriptors, limit);
    for (const { address, reason, count } of handshakes) this.handshake(address, reason, count);
  }

  descriptors(count: number, limit: number): void {
    this.#counts.outOfDescriptors += count;
    const message =
      `out of file descriptors: connections are refused, because this process may have only ${limit} open files; ` +
      'raise the limit (LimitNOFILE= in the unit, ulimit -n, --ulimit nofile= in Docker) above --max-connections';
    this.#tell('out-of-descriptors', { limit }, count, message);
  }

  /** A TLS handshake has failed, for a reason in OpenSSL's words. */
  handshake(address: string, reason: string, count = 1): void {
    if (ABOUT_CERTIFICATE.test(reason)) this.certificate(address, reason, count);
    else this.#tell('tls-failed', { address, reason }, count, `TLS with ${nameOf(address)} failed: ${reason}`);
  }

  certificate(address: string, reason: string, count = 1): void {
    this.#counts.certificatesRefused += count;
    const advice = ADVICE.find(([pattern]) => pattern.test(reason))?.[1];
    const message = `refused the certificate of ${nameOf(address)}: ${reason}${advice ? `; ${advice}` : ''}`;
    this.#tell('certificate-refused', { address, reason }, count, message);
  }

  /** An HTTP request was refused at a limit, or its response could not be finished. */
  dropped(address: string, reason: string): void {
    this.droppedRequests++;
    this.#tell('http-dropped', { address, reason }, 1, `dropped an HTTP request of ${nameOf(address)}: ${reason}`);
  }

  #tell(event: string, details: object, count: number, message: string): void {
    const nowMs = this.nowMs();
    const period = this.#periods.get(event) ?? { untilMs: 0, subjects: new Set(), unlogged: 0 };
    this.#periods.set(event, period);
    if (nowMs >= period.untilMs) {
      period.untilMs = nowMs + PERIOD_MS;
      period.subjects.clear();
    }
    period.unlogged += count;
    const subject = JSON.stringify(details);
    if (period.subjects.has(subject) || period.subjects.size >= LINES_MAX) return;
    period.subjects.add(subject);
    this.log.warn({ event, ...details, refusals: period.unlogged }, message);
    period.unlogged = 0;
  }
}

const nameOf = (address: string): string => address || 'an unknown address';
