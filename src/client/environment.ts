/**
 * The HENGE_* variables that say how to reach a cluster. `Henge.connect()`, the adapters and the commands read them
 * here, and turn them into a client's options here. `new Henge()` reads none, and a node's own variables are those of
 * daemon/config/.
 */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { readText } from '../system/text-files.js';
import { wrongArgument } from './base/errors.js';
import { dialOf, type TlsOptions } from './connection/secure.js';
import { FORWARD_MODES, locationOf } from './connection/seeds.js';
import type { ConnectOptions } from './options.js';
import { parseAddressMap } from './routing/address-map.js';

/** By the names of the commands' options. */
export const VARIABLES = {
  url: 'HENGE_URL',
  seeds: 'HENGE_SEEDS',
  addressMap: 'HENGE_ADDRESS_MAP',
  forward: 'HENGE_FORWARD',
  user: 'HENGE_USER',
  password: 'HENGE_PASSWORD',
  tlsCa: 'HENGE_TLS_CA',
  tlsCert: 'HENGE_TLS_CERT',
  tlsKey: 'HENGE_TLS_KEY',
  tlsName: 'HENGE_TLS_NAME',
} as const;

export type Variables = { readonly [name in keyof typeof VARIABLES]?: string | undefined };

const QUOTED = /^(?:"(.*)"|'(.*)'|“(.*)”|‘(.*)’)$/s;

/** Undefined if the variable is empty. `docker run --env-file` passes on quotes and a CR as part of the value. */
export function variableValue(written = ''): string | undefined {
  const text = written.trim();
  return (QUOTED.test(text) ? text.slice(1, -1).trim() : text) || undefined;
}

/** A password is taken letter by letter. */
export function readVariables(): Variables {
  const values = Object.entries(VARIABLES).map(([name, variable]) => [name, variableValue(process.env[variable])]);
  return { ...Object.fromEntries(values), password: process.env[VARIABLES.password] };
}

/**
 * Completes a client's options. An option or a part of the URL wins over its variable. Options that name another
 * cluster than the variables do get nothing from them. A variable that cannot be used is ignored with a warning: it may
 * be meant for commands. Only the authority is never ignored, since the client would trust others in its place.
 * @throws HengeError INVALID_ARGUMENT
 */
export function withVariables(options: ConnectOptions): ConnectOptions {
  const variables = readVariables();
  const named = options.url ?? options.seeds;
  if (named !== undefined && ![variables.url, variables.seeds].includes(String(named).trim())) return options;
  const seeds = named ?? variables.url ?? variables.seeds;
  const inUrl = seeds === undefined ? undefined : locationOf(seeds);
  const user =
    options.user ?? inUrl?.user ?? usable(VARIABLES.user, () => userOf(variables, options.password ?? inUrl?.password));
  const password = options.password ?? inUrl?.password ?? (user === undefined ? undefined : variables.password);
  if (user !== undefined && password === undefined) {
    throw wrongArgument(`user and password must be given together, and ${VARIABLES.password} is not set`);
  }
  return {
    ...options,
    ...(named === undefined && { seeds }),
    user,
    password,
    tls: options.tls === undefined || options.tls === true ? (usableTls(variables) ?? options.tls) : options.tls,
    forward: options.forward ?? inUrl?.forward ?? usable(VARIABLES.forward, () => forwardOf(variables)),
    addressMap: options.addressMap ?? usable(VARIABLES.addressMap, () => checkedMap(variables)),
  };
}

/** An app has many adapters, and they read the same variables. */
const warned = new Set<string>();

function usable<T>(variable: string, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    const message = `Henge ignores ${variable}: ${(error as Error).message}`;
    if (!warned.has(message)) process.emitWarning(message, { code: 'HENGE_BAD_SETTINGS' });
    warned.add(message);
    return undefined;
  }
}

function userOf({ user, password }: Variables, given: string | undefined): string | undefined {
  if (user !== undefined && !(given ?? password)) throw wrongArgument(`${VARIABLES.password} is not set`);
  return user;
}

function forwardOf({ forward }: Variables): ConnectOptions['forward'] {
  const mode = FORWARD_MODES.find((one) => one === forward);
  if (mode !== forward) throw wrongArgument(`forward must be one of ${FORWARD_MODES.join(', ')}`);
  return mode;
}

function checkedMap({ addressMap }: Variables): ConnectOptions['addressMap'] {
  const map = addressMapOf(addressMap, VARIABLES.addressMap);
  return map && parseAddressMap(map);
}

/** Any of these variables turns TLS on. Without its own certificate, the client can only be refused. */
function usableTls(variables: Variables): (() => TlsOptions) | undefined {
  if (!namesTls(variables)) return undefined;
  const { tlsCa, tlsCert, tlsKey, tlsName } = variables;
  const trust = authorityOf(tlsCa);
  const own = onceUsable(`${VARIABLES.tlsCert} and ${VARIABLES.tlsKey}`, { tlsCert, tlsKey });
  return () => ({ ...own(), ca: trust?.(), servername: tlsName });
}

function authorityOf(path: string | undefined): (() => string) | undefined {
  try {
    return readerOf(path);
  } catch (error) {
    throw wrongArgument(`${VARIABLES.tlsCa}: ${(error as Error).message}`);
  }
}

/** An app may start during a renewal, so each connection tries unusable files again. */
function onceUsable(variable: string, given: Variables): () => TlsOptions | undefined {
  let read: (() => TlsOptions) | undefined;
  return () => {
    read ??= usable(variable, () => {
      const candidate = tlsOf(given);
      dialOf(candidate);
      return candidate;
    });
    return read?.();
  };
}

/** Reads FROM=TO,... `source` is its name in messages. @throws HengeError INVALID_ARGUMENT */
export function addressMapOf(text: string | undefined, source: string): Map<string, string> | undefined {
  if (text === undefined) return undefined;
  const entries = text.split(',').filter((entry) => entry.trim() !== '');
  return new Map(
    entries.map((entry) => {
      const [from, to, ...more] = entry.split('=').map((part) => part.trim());
      if (from && to && more.length === 0) return [from, to];
      throw wrongArgument(`${source} takes entries like a=127.0.0.1:9001, not '${entry}'`);
    }),
  );
}

export const namesTls = ({ tlsCa, tlsCert, tlsKey, tlsName }: Variables): boolean =>
  (tlsCa ?? tlsCert ?? tlsKey ?? tlsName) !== undefined;

/** The client calls the result for each connection, and so takes up renewed files. @throws HengeError */
export function tlsOf(given: Variables): (() => TlsOptions) | undefined {
  if (!namesTls(given)) return undefined;
  const [ca, cert, key] = [given.tlsCa, given.tlsCert, given.tlsKey].map(readerOf);
  return () => ({ ca: ca?.(), cert: cert?.(), key: key?.(), servername: given.tlsName });
}

function readerOf(path: string | undefined): (() => string) | undefined {
  if (path === undefined) return undefined;
  const [first, fullPath] = [readPem(path), resolve(path)];
  // A pipe, such as a shell's <(...), can be read only once.
  return statSync(path).isFile() ? () => readPem(fullPath) : () => first;
}

/** @throws HengeError INVALID_ARGUMENT */
export function readPem(path: string): string {
  // The messages below would show a private key, also one in the base64 of a Kubernetes Secret.
  if (/-----BEGIN |^LS0tLS1CRUdJTi/.test(path)) throw wrongArgument('give the path of a PEM file, not its content');
  try {
    const content = readText(path);
    if (content.includes('-----BEGIN ')) return content;
  } catch (error) {
    throw wrongArgument(`${path} cannot be read: ${(error as Error).message}`);
  }
  throw wrongArgument(`${path} is not a PEM file`);
}
