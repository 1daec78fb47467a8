/**
 * The client through which a node's HTTP server reads data and statistics. It is closed when it has been idle for a
 * while, because a client that nobody uses still costs CPU at every new epoch.
 */
import { isForServersOnly } from '../../client/connection/own-certificate.js';
import type { ConnectOptions, Henge } from '../../client/index.js';
import type { CertificatePems } from '../../store/index.js';

/** An open dashboard asks more often than this. */
const IDLE_MS_MAX = 30_000;

/** Everything a client needs to reach the node's own cluster. It can be passed to another thread. */
export interface OwnSide {
  readonly seed: string;
  readonly name: string;
  /** Undefined: without TLS. All clients of a thread share this object, and `renewOwn` changes it. */
  readonly pems: CertificatePems | undefined;
  /** The node has `--tls-client-auth`. */
  readonly needsCertificate?: boolean;
  readonly credentials: { readonly user: string; readonly password: string };
  /** Other nodes may not know the credentials yet, because the secret is being replaced. */
  readonly isForwarded?: boolean;
}

/** Gives renewed certificates to the next connections of this side's clients. */
export function renewOwn(side: OwnSide | undefined, renewed: CertificatePems | undefined): void {
  if (!side?.pems || !renewed) return;
  const { cert, key } = side.needsCertificate && isForServersOnly(renewed.cert) ? side.pems : renewed;
  Object.assign(side.pems, { cert, key, ca: renewed.ca });
}

/** Connects. Over TLS it trusts any certificate of the cluster's authority, whatever its host names are. */
export async function connectTo(
  { seed, name, pems, credentials, isForwarded }: OwnSide,
  more: ConnectOptions,
): Promise<Henge> {
  // Most nodes never need a client.
  const { Henge } = await import('../../client/index.js');
  // The client would refuse a renewal to a certificate that it cannot show, and keep the old authorities too.
  const tls =
    pems &&
    (() => ({ ...(isForServersOnly(pems.cert) ? { ca: pems.ca } : pems), checkServerIdentity: () => undefined }));
  // The seed is this node, which reaches no more members than this client does.
  const forward = isForwarded ? 'always' : 'never';
  // Its callers hear of a failed delete, and repeat it themselves.
  return Henge.connect({ seeds: [seed], forward, name, tls, lateDeletes: false, ...credentials, ...more });
}

export class OwnClient {
  #connecting: Promise<Henge> | undefined;
  #idle: NodeJS.Timeout | undefined;
  #users = 0;

  constructor(
    private readonly side: OwnSide,
    private readonly options: ConnectOptions = {},
  ) {}

  /** @throws HengeError UNREACHABLE */
  get(): Promise<Henge> {
    this.#idle = this.#idle?.refresh() ?? setTimeout(() => this.#onIdle(), IDLE_MS_MAX).unref();
    this.#connecting ??= connectTo(this.side, this.options).catch((error: unknown) => {
      this.#connecting = undefined;
      throw error;
    });
    return this.#connecting;
  }

  /** Keeps the client open during work that may take long. */
  async use<T>(work: (client: Henge) => Promise<T>): Promise<T> {
    this.#users++;
    try {
      return await work(await this.get());
    } finally {
      this.#users--;
    }
  }

  #onIdle(): void {
    if (this.#users > 0) this.#idle?.refresh();
    else void this.close();
  }

  async close(): Promise<void> {
    clearTimeout(this.#idle);
    this.#idle = undefined;
    const connecting = this.#connecting;
    this.#connecting = undefined;
    // A client that could not connect needs no closing, and its user got the error.
    await connecting?.then(
      (client) => client.close(),
      () => undefined,
    );
  }
}
