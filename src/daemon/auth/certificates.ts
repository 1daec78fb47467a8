/**
 * The certificates of a node: read when it starts, and again on SIGHUP and when their files change. The primary process
 * reads the files first. If it can use them, it tells the workers to read them too. Open connections keep the
 * certificates that they began with.
 */

import { type StatsListener, unwatchFile, watchFile } from 'node:fs';
import type { CertificateState, Validity } from '../../status/reports.js';
import { type CertificateFiles, loadAddon, type NativeCertificates } from '../../store/index.js';
import { readText } from '../../system/text-files.js';
import { type Config, ConfigError } from '../config/config.js';
import type { Logger } from '../log/log.js';
import { validityOf, whyInvalid } from './validity.js';

/** How often to check whether the files have changed. */
const LOOK_MS = 2_000;
/** The longest wait for a certificate that is not valid yet, because this machine's clock may be corrected. */
const RETRY_MS_MAX = 60_000;

export class Certificates {
  readonly native: NativeCertificates;
  readonly #followers: (() => void)[] = [];
  #validity: Validity;
  #whyNotRenewed: string | undefined;
  #retry: NodeJS.Timeout | undefined;

  /** Undefined: this node does not use TLS. @throws ConfigError */
  static of(config: Config, log: Logger): Certificates | undefined {
    const { tlsCert, tlsKey, tlsCa, tlsClientAuth } = config;
    if (tlsCert === undefined || tlsKey === undefined || tlsCa === undefined) return undefined;
    const files = { certificate: tlsCert, key: tlsKey, authorities: tlsCa, mustClientsProve: tlsClientAuth };
    try {
      return new Certificates(files, log);
    } catch (cause) {
      throw new ConfigError(`--tls-cert, --tls-key, --tls-ca: ${(cause as Error).message}`);
    }
  }

  private constructor(
    readonly files: CertificateFiles,
    private readonly log: Logger,
  ) {
    this.native = loadAddon().certificates(files);
    this.#validity = validityOf(this.read());
    this.#tell();
    for (const path of this.#paths) watchFile(path, { interval: LOOK_MS, persistent: false }, this.#onChange);
  }

  read(): { readonly cert: Buffer; readonly key: Buffer; readonly ca: Buffer } {
    const { certificate, key, authorities } = this.files;
    const pemOf = (path: string): Buffer => Buffer.from(readText(path));
    return { cert: pemOf(certificate), key: pemOf(key), ca: pemOf(authorities) };
  }

  get state(): CertificateState {
    const validity = this.#validity;
    return { ...validity, whyInvalid: whyInvalid(validity, Date.now()), whyNotRenewed: this.#whyNotRenewed };
  }

  /** Reads the files again. When they cannot be used, the certificates that were read before stay in use. */
  renew(): void {
    clearTimeout(this.#retry);
    try {
      const validity = validityOf(this.read());
      this.#refuseInvalid(validity);
      this.native.read();
      this.#validity = validity;
      this.#whyNotRenewed = undefined;
    } catch (error) {
      this.#whyNotRenewed = (error as Error).message;
      this.log.error({ event: 'certificates-refused', err: error }, 'the new certificates cannot be used');
      return;
    }
    this.#tell();
    for (const onRenewed of this.#followers) onRenewed();
  }

  follow(onRenewed: () => void): void {
    this.#followers.push(onRenewed);
  }

  close(): void {
    clearTimeout(this.#retry);
    for (const path of this.#paths) unwatchFile(path, this.#onChange);
  }

  /** An issuer whose clock is ahead makes certificates that become valid later: those are read again then. */
  #refuseInvalid(validity: Validity): void {
    const nowMs = Date.now();
    const why = whyInvalid(validity, nowMs);
    if (why === undefined) return;
    if (nowMs < validity.fromMs) {
      this.#retry = setTimeout(() => this.renew(), Math.min(validity.fromMs - nowMs, RETRY_MS_MAX)).unref();
    }
    throw new Error(`${this.files.certificate}: ${why}`);
  }

  get #paths(): readonly string[] {
    const { certificate, key, authorities } = this.files;
    return [certificate, key, authorities];
  }

  readonly #onChange: StatsListener = (now, before) => {
    // A file that is gone is about to be replaced.
    if (now.mtimeMs !== 0 && (now.mtimeMs !== before.mtimeMs || now.ino !== before.ino)) this.renew();
  };

  #tell(): void {
    const { subject, untilMs } = this.#validity;
    const until = new Date(untilMs).toISOString();
    this.log.info(
      { event: 'certificates', subject, until },
      `TLS uses the certificate of ${subject}, valid until ${until}`,
    );
  }
}
