/**
 * The values of `--registry`: `dir:PATH`, `kubernetes:NAME`, or `etcd:URL[,URL...][/PREFIX]` with the addresses of one
 * etcd cluster's members. One of them may have a user: `https://NAME:PASSWORD@HOST:2379`.
 */

export type RegistryLocation =
  | { readonly kind: 'directory'; readonly path: string }
  | { readonly kind: 'kubernetes'; readonly name: string }
  | {
      readonly kind: 'etcd';
      /** Addresses without a path, for instance `http://10.0.0.1:2379`. */
      readonly endpoints: readonly string[];
      /** The beginning of all keys, with a slash in front and none at the end. */
      readonly prefix: string;
      /** Undefined: etcd needs no user. */
      readonly user?: EtcdUser;
    };

export interface EtcdUser {
  readonly name: string;
  readonly password: string;
}

const PREFIX_DEFAULT = '/henge';

/** Between two addresses. A comma elsewhere may belong to a password. */
const NEXT_ADDRESS = /(?=,\s*https?:\/\/)/;
/** The user of an address, which in a location may lack its scheme, and everything up to the last `@`. */
const USER = /^([^@]*?\/\/[^/:]*|[^@]*?etcd:[^/:]*(?=:(?!\/\/))):.*@/s;
const ADDRESS = 'http://HOST:PORT or https://HOST:PORT';
const ENCODE = 'write / ? # , % in a password as %2F %3F %23 %2C %25';

/** Whether Kubernetes takes this text both as part of an object's name and as a label's value. */
export const isDnsLabel = (text: string): boolean => /^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/.test(text);

/** Replaces passwords in URLs, for people and logs: also passwords with signs that a URL does not allow. */
export const maskPasswords = (text: string): string =>
  text
    .split(NEXT_ADDRESS)
    .map((address) => address.replace(USER, '$1:***@'))
    .join('');

/** @throws RangeError with a sentence for the person who typed it */
export function parseRegistryLocation(location: string): RegistryLocation {
  const [, kind, rest] = /^(dir|etcd|kubernetes):(.+)$/.exec(location) ?? [];
  if (kind === undefined || rest === undefined) {
    const shown = JSON.stringify(maskPasswords(location));
    throw new RangeError(`registry ${shown} is not understood; write dir:PATH or etcd:URL[,URL] or kubernetes:NAME`);
  }
  if (kind === 'dir') return { kind: 'directory', path: rest };
  if (kind === 'kubernetes') {
    if (isDnsLabel(rest)) return { kind, name: rest };
    throw new RangeError(
      `registry ${maskPasswords(location)}: the name must be 1 to 63 lower-case letters, digits or dashes, with no ` +
        "dash at either end; the server and the namespace are the pod's",
    );
  }

  if (rest.split(NEXT_ADDRESS).some(hasUnencodedPassword)) {
    throw new RangeError(`registry ${maskPasswords(location)} is not understood; ${ENCODE}`);
  }
  if (/^[^/]*@/.test(rest) && !/^https?:/.test(rest))
    throw new RangeError(`registry ${maskPasswords(location)} is not ${ADDRESS}`);
  const urls = rest.split(',').map(parseEndpoint);
  const path = urls.at(-1)?.pathname.replace(/\/+$/, '') ?? '';
  const early = urls.slice(0, -1).find(({ pathname }) => pathname !== '/');
  if (early !== undefined) {
    throw new RangeError(
      `registry ${maskPasswords(location)}: the prefix ${early.pathname} stands once, after the last address`,
    );
  }
  const [endpoints, prefix] = [urls.map(({ origin }) => origin), path === '' ? PREFIX_DEFAULT : path];
  const { username, password } = urls.find((url) => url.username !== '') ?? {};
  if (username === undefined || password === undefined) return { kind: 'etcd', endpoints, prefix };
  const user = { name: decodeURIComponent(username), password: decodeURIComponent(password) };
  return { kind: 'etcd', endpoints, prefix, user };
}

/** A URL parser takes the rest of such a password for a port, a path or the next address. */
function hasUnencodedPassword(address: string): boolean {
  const [, password, host = ''] = /^[^@]*?\/\/[^/:]*:(.*)@(.*)$/s.exec(address) ?? [];
  if (password === undefined) return false;
  // A prefix may have an @ too: http://HOST:2379/team@eu, or http://NAME:PASSWORD@HOST:2379/team@eu.
  const isInPrefix = /^([^/]*@[^/]*|\d+|[\da-f:]*\](:\d+)?)\//i.test(password) && !/^[^/]*:\d+/.test(host);
  if (isInPrefix) return false;
  try {
    decodeURIComponent(password);
  } catch {
    return true;
  }
  return /[/?#,\\]/.test(password);
}

function parseEndpoint(text: string): URL {
  const url = URL.parse(text);
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:') {
    throw new RangeError(`registry address ${maskPasswords(text)} is not ${ADDRESS}`);
  }
  if (url.search !== '' || url.hash !== '')
    throw new RangeError(`registry address ${maskPasswords(text)} has a query or a fragment`);
  return url;
}
