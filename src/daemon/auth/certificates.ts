/**
 * The certificates of a node: read when it starts, and again on SIGHUP and when their files change. The primary process
 * alone reads the files. If they work for this node, it passes their content on, so a worker that restarts never meets
 * refused files. Open connections keep the certificates that they began with.
 */

import { type StatsListener, unwatchFile, watchFile } from 'node:fs';
import type { CertificateState, Validity } from '../../status/reports.js';
import { type CertificateFiles, type CertificatePems, loadAddon, type NativeCertificates } from '../../store/index.js';
import { awaitDisk, haveChanged, stampOf } from '../../system/text-files.js';
import { type Config, ConfigError } from '../config/config.js';
import type { Logger } from '../log/log.js';
import { readCertificateFiles } from './certificate-files.js';
import { hasName, lostNames, type Unfitness, unfitnessOf } from './certificate-fitness.js';
import { validityOf, whyInvalid } from './validity.js';

/** How often to check whether the files have changed. */
const LOOK_MS = 2_000;
/** Refused files are tried again, because their dates, their permissions or the clock may come right. */
const RETRY_MS_MAX = 60_000;

export class Certificates {
  readonly native: NativeCertificates;
  readonly #followers: (() => void)[] = [];
  /** Why connections with other members fail since the last renewal. Set by membership/renewal-check.ts. */
  whyPeersRefuse: string | undefined;
  /** The hosts at which clients are told to reach this node. */
  advertisedHosts: readonly string[] = [];
  /** Whether the cluster has other nodes. Assumed until the node knows its cluster. */
  hasPeers = (): boolean => true;
  /** The stamp of the files when they were last read. */
  #stamp: string;
  #pems: CertificatePems;
  #validity: Validity;
  #unfitness: Unfitness | undefined;
  /** A node that has started with a certificate for servers only takes any renewal. */
  #hasBeenFit = false;
  #whyNotRenewed: string | undefined;
  #retry: NodeJS.Timeout | undefined;

  /** Undefined: this node does not use TLS. @throws ConfigError */
  static of(config: Config, log: Logger): Certificates | undefined {
    const { tlsCert, tlsKey, tlsCa, tlsClientAuth } = config;
    if (tlsCert === undefined || tlsKey === undefined || tlsCa === undefined) return undefined;
    const files = { certificate: tlsCert, key: tlsKey, authorities: tlsCa, mustClientsProve: tlsClientAuth };
    try {
      return new Certificates(files, log, tlsClientAuth || /^etcd:.*https:/i.test(config.registry));
    } catch (cause) {
      throw new ConfigError(`--tls-cert, --tls-key, --tls-ca: ${(cause as Error).message}`);
    }
  }

  private constructor(
    readonly files: CertificateFiles,
    private readonly log: Logger,
    /** Its own data port or its etcd may ask the node for a client certificate. */
    private readonly provesItself: boolean,
  ) {
    this.#stamp = this.#stampNow;
    this.#pems = readCertificateFiles(files);
    this.native = loadAddon().certificates(files, this.#pems);
    this.#validity = validityOf(this.#pems);
    // A node without peers can serve with such a certificate, so it starts all the same.
    if (this.state.whyInvalid === undefined) this.#unfitness = this.#judge(this.native, this.#pems);
    this.#tell();
    for (const path of this.#paths) watchFile(path, { interval: LOOK_MS, persistent: false }, this.#onChange);
  }

  /** Those in use. */
  read(): CertificatePems {
    return this.#pems;
  }

  get state(): CertificateState {
    const validity = this.#validity;
    return {
      ...validity,
      whyInvalid: whyInvalid(validity, Date.now()),
      whyUnfit: (this.provesItself ? this.#unfitness?.why : this.#whyUnusable(this.#unfitness)) ?? this.whyPeersRefuse,
      whyNotRenewed: this.#whyNotRenewed,
    };
  }

  /** Reads the files again if they have changed. Never rejects. */
  async look(): Promise<void> {
    // Another look may have read them meanwhile.
    if ((await haveChanged(this.#paths, this.#stamp)) && this.#stamp !== this.#stampNow) this.renew();
  }

  /** Reads the files again. When they cannot be used, the certificates that were read before stay in use. */
  renew(): void {
    this.#stamp = this.#stampNow;
    clearTimeout(this.#retry);
    this.#retry = undefined;
    try {
      this.#adopt(readCertificateFiles(this.files));
      this.#whyNotRenewed = undefined;
    } catch (error) {
      this.#retry ??= setTimeout(this.#tryAgain, RETRY_MS_MAX).unref();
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

  #adopt(pems: CertificatePems): void {
    const validity = validityOf(pems);
    this.#refuseInvalid(validity);
    const unfit = this.#judge(loadAddon().certificates(this.files, pems), pems);
    const { names, isAll } = lostNames(this.#pems, pems);
    const loss = `${this.files.certificate} no longer names ${names.join(', ')}, which clients may check`;
    // Only certificates that work are worth keeping.
    this.#hasBeenFit ||= this.#unfitness === undefined;
    if (this.#hasBeenFit && this.#whyUnusable(this.#unfitness) === undefined && this.state.whyInvalid === undefined) {
      const why = this.#whyUnusable(unfit);
      if (why !== undefined) throw new Error(why);
      const host = this.advertisedHosts.find((one) => hasName(this.#pems, one) && !hasName(pems, one));
      if (host !== undefined) {
        throw new Error(`${this.files.certificate} no longer names ${host}, at which clients reach this node`);
      }
      if (isAll) throw new Error(`${loss}; to rename a node, keep an old name for one renewal`);
    }
    this.native.read(pems);
    [this.#pems, this.#validity, this.#unfitness] = [pems, validity, unfit];
    if (names.length > 0) this.log.warn({ event: 'certificate-names-lost', names }, loss);
  }

  #judge(native: NativeCertificates, pems: CertificatePems): Unfitness | undefined {
    const unfit = unfitnessOf(native, pems);
    return unfit && { ...unfit, why: `nodes refuse the certificate in ${this.files.certificate}: ${unfit.why}` };
  }

  #whyUnusable(unfit: Unfitness | undefined): string | undefined {
    return unfit?.canServe && !this.hasPeers() ? undefined : unfit?.why;
  }

  /** An issuer whose clock is ahead makes certificates that become valid later: those are read again then. */
  #refuseInvalid(validity: Validity): void {
    const nowMs = Date.now();
    const why = whyInvalid(validity, nowMs);
    if (why === undefined) return;
    if (nowMs < validity.fromMs) {
      this.#retry = setTimeout(this.#tryAgain, Math.min(validity.fromMs - nowMs, RETRY_MS_MAX)).unref();
    }
    throw new Error(`${this.files.certificate}: ${why}`);
  }

  get #stampNow(): string {
    return stampOf(...this.#paths);
  }

  get #paths(): readonly string[] {
    const { certificate, key, authorities } = this.files;
    return [certificate, key, authorities];
  }

  readonly #tryAgain = async (): Promise<void> => {
    for (const path of this.#paths) await awaitDisk(path);
    this.renew();
  };

  readonly #onChange: StatsListener = (now) => {
    // A file that is gone is about to be replaced.
    if (now.ino !== 0) void this.look();
  };

  #tell(): void {
    const { subject, untilMs } = this.#validity;
    const until = new Date(untilMs).toISOString();
    this.log.info(
      { event: 'certificates', subject, until },
      `TLS uses the certificate of ${subject}, valid until ${until}`,
    );
    if (this.#unfitness?.canServe)
      this.log.warn({ event: 'certificate-server-only' }, `this node can have no peers: ${this.#unfitness.why}`);
  }
}
