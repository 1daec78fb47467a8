/**
 * How a client connects to its nodes, with or without TLS. node:tls takes 6 ms to load, so it is loaded when the first
 * client needs it. Unix sockets do not use TLS: file permissions protect them.
 */
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import type { ConnectionOptions, SecureContext, SecureContextOptions } from 'node:tls';
import { reasonOf } from '../../protocol/index.js';
import { checkOptions } from '../base/arguments.js';
import { HengeError, wrongArgument } from '../base/errors.js';
import { isForServersOnly, ownFirst, whyRefused } from './own-certificate.js';

/** PEM: text, or a file's content. */
export type Pem = string | Uint8Array;

/** As in node:tls. Each node's certificate must contain the node's name or address. */
export interface TlsOptions {
  /**
   * Certificate authorities, one of which must have signed each node's certificate. Default: those that Node trusts.
   */
  readonly ca?: Pem | readonly Pem[] | undefined;
  /** The client's own certificate, for nodes that ask for one. */
  readonly cert?: Pem | undefined;
  /** The private key of `cert`. */
  readonly key?: Pem | undefined;
  /** A name that all nodes' certificates contain, checked instead of each node's address. */
  readonly servername?: string | undefined;
  /**
   * As in node:tls: your own check, which replaces that of names and addresses. Returns an error if something is wrong.
   */
  readonly checkServerIdentity?: ((host: string, certificate: object) => Error | undefined) | undefined;
  /** `false` accepts every certificate, so anybody could pose as a node. Use it on test networks only. */
  readonly rejectUnauthorized?: boolean | undefined;
}

const TLS_OPTIONS: Readonly<Record<keyof TlsOptions, true>> = {
  ca: true,
  cert: true,
  key: true,
  servername: true,
  checkServerIdentity: true,
  rejectUnauthorized: true,
};

/** Begins to connect to a node. A secure socket emits `secureConnect` when it is ready, any other one `connect`. */
export type Dial = (endpoint: NetConnectOpts) => { readonly socket: Socket; readonly isSecure: boolean };

const dialPlainly: Dial = (endpoint) => ({ socket: connect(endpoint), isSecure: false });

const tls = () => process.getBuiltinModule('node:tls');

/** A function is called here, and again for each connection. @throws HengeError INVALID_ARGUMENT */
export function dialOf(options: boolean | TlsOptions | (() => TlsOptions) | undefined): Dial {
  if (!options) return dialPlainly;
  const read = typeof options === 'function' ? options : () => (options === true ? {} : options);
  const first = prepare(read);
  const current = typeof options === 'function' || hasGetters(options) ? renewing(read, first) : () => first;
  return (endpoint) =>
    'path' in endpoint
      ? dialPlainly(endpoint)
      : { socket: tls().connect({ ...endpoint, ...current().options }), isSecure: true };
}

/** Getters are how users of ioredis renew a certificate. */
const hasGetters = (options: true | TlsOptions): boolean =>
  Object.values(Object.getOwnPropertyDescriptors(options)).some(({ get }) => get !== undefined);

interface Prepared {
  /** Identifies the context. Making one from a large bundle takes many milliseconds. */
  readonly pems: string;
  /** The own certificate comes first. Empty without one. */
  readonly chain: string;
  readonly options: ConnectionOptions & { readonly secureContext: SecureContext };
}

/** During a renewal a file may be missing, or the key newer than its certificate. Then the last good options serve. */
function renewing(read: () => TlsOptions, first: Prepared): () => Prepared {
  let last = first;
  let hasWarned = false;
  return () => {
    try {
      last = prepare(read, last);
      hasWarned = false;
    } catch (error) {
      const message = `Henge: the previous certificates stay in use: ${reasonOf(error)}`;
      if (!hasWarned) process.emitWarning(message, { code: 'HENGE_TLS_NOT_RENEWED' });
      hasWarned = true;
    }
    return last;
  };
}

function prepare(read: () => TlsOptions, last?: Prepared): Prepared {
  try {
    const given = read();
    if (given instanceof Promise) {
      // The caller gets the error below.
      given.catch(() => undefined);
      throw wrongArgument('tls needs the options themselves, not a promise: read the files with readFileSync');
    }
    checkOptions(given, TLS_OPTIONS, 'tls', '{ ca }');
    const { ca, cert, key, servername, checkServerIdentity, rejectUnauthorized = true } = given;
    checkPems({ ca, cert, key });
    const pems = JSON.stringify([ca, cert, key].map((some) => some && [some].flat().map(textOf)));
    const chain = pems === last?.pems ? last.chain : chainOf({ cert, key }, last);
    const options = {
      secureContext: pems === last?.pems ? last.options.secureContext : contextOf({ ca, cert, key }, chain),
      rejectUnauthorized,
      ...(servername !== undefined && { servername }),
      ...(checkServerIdentity !== undefined && { checkServerIdentity }),
    };
    return { pems, chain, options };
  } catch (cause) {
    if (cause instanceof HengeError) throw cause;
    if (reasonOf(cause).includes('key values mismatch')) throw wrongArgument('tls.key is not the key of tls.cert');
    throw new HengeError('INVALID_ARGUMENT', `tls: ${cause instanceof Error ? cause.message : cause}`, { cause });
  }
}

function contextOf({ ca, cert, key }: TlsOptions, chain: string): SecureContext {
  // OpenSSL otherwise trusts only roots, and cert-manager's ca.crt may hold an intermediate authority alone.
  const trust = { ca, allowPartialTrustChain: Boolean(ca) };
  // Even a node that needs no certificate refuses such a one. A command beside a node shares the node's files.
  const own = isForServersOnly(chain) ? {} : { cert: chain || cert, key };
  return tls().createSecureContext({ ...trust, ...own } as SecureContextOptions);
}

/** Refuses to replace a certificate that may work by one that cannot. The first one passes: nodes may ask for none. */
function chainOf({ cert, key }: TlsOptions, last: Prepared | undefined): string {
  // node:tls also takes lists, with one chain for each key.
  if (!cert || !key || Array.isArray(cert) || Array.isArray(key)) return '';
  const chain = ownFirst(textOf(cert), textOf(key));
  const why = last?.chain && whyRefused(last.chain) === undefined && whyRefused(chain);
  if (why) throw wrongArgument(`tls.cert ${why}`);
  return chain;
}

const textOf = (pem: Pem): string => Buffer.from(pem).toString();

/** Node ignores text that is not PEM, such as the path of a file: then no certificate would be trusted. */
function checkPems(options: TlsOptions): void {
  if (!options.cert !== !options.key) throw wrongArgument('tls.cert and tls.key must be given together');
  for (const name of ['ca', 'cert', 'key'] as const) {
    for (const pem of [options[name] ?? []].flat()) {
      if ((typeof pem === 'string' || pem instanceof Uint8Array) && Buffer.from(pem).includes('-----BEGIN ')) continue;
      throw wrongArgument(`tls.${name} must be the content of a PEM file, not its path`);
    }
  }
}

/** Explains a failed TLS handshake to a person. Undefined if the network failed, not TLS. */
export function tlsFailureOf(error: NodeJS.ErrnoException): string | undefined {
  const [code, message] = [String(error.code), reasonOf(error)];
  if (error.syscall !== undefined || code === 'ECONNRESET') return undefined;
  if (code.includes('WRONG_VERSION'))
    return 'the node does not speak TLS (which needs --tls-cert), or no version that this client supports';
  if (code.includes('CERTIFICATE_REQUIRED'))
    return 'the node requires a client certificate (tls.cert and tls.key) with the usage "client auth"';
  if (code.includes('ALERT_UNSUPPORTED_CERTIFICATE')) {
    return `the node refuses this client's certificate (tls.cert): it or its issuer lacks the usage "client auth"`;
  }
  const alert = /ALERT_((UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_|DECRYPT_ERROR).*)/.exec(code)?.[1];
  if (alert !== undefined) {
    return `the node refuses this client's certificate (tls.cert): ${alert.replaceAll('_', ' ').toLowerCase()}`;
  }
  if (/^(SELF_SIGNED|UNABLE_TO|DEPTH_ZERO)/.test(code)) {
    return `no authority that this client trusts (tls.ca) has signed the node's certificate: ${message}`;
  }
  return message;
}
