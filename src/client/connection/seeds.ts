/**
 * Where a client finds its cluster: a list of seeds, or a URL such as `henges://user:password@a:7411,b:7411`.
 *
 * The URL class cannot parse several hosts, so this file splits the text itself. No error message shows a password.
 */

import { isIPv6 } from 'node:net';
import { endpointOf } from '../base/address.js';
import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';

export const SEEDS_DEFAULT = '127.0.0.1:7411';
const PORT_DEFAULT = 7411;
const SCHEME = /^\s*([a-z][a-z0-9+.-]*):\/\//i;
const EXAMPLE = 'henge://user:password@10.0.0.1:7411,10.0.0.2:7411';

export const FORWARD_MODES = ['auto', 'always', 'never'] as const;

/**
 * When a seed forwards requests to other members: for members that the client cannot reach ('auto'), for all members
 * ('always'), or for none ('never').
 */
export type ForwardMode = (typeof FORWARD_MODES)[number];

export interface ClusterLocation {
  /** Each as 'HOST:PORT' or 'unix:/path'. */
  readonly seeds: string[];
  /** The scheme is `henges`. */
  readonly isSecure: boolean;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** From the URL's query, `?forward=always`. */
  readonly forward?: ForwardMode | undefined;
  /** Likewise, `?hashTags=false`. */
  readonly hashTags?: boolean | undefined;
}

export const isUrl = (value: unknown): value is `${string}://${string}` =>
  typeof value === 'string' && SCHEME.test(value) && !value.trimStart().startsWith('unix:');

/** Reads seeds, as a list or separated by commas, or one URL. @throws HengeError INVALID_ARGUMENT */
export function locationOf(seeds: string | readonly string[]): ClusterLocation {
  const [first, ...others]: readonly unknown[] = Array.isArray(seeds) ? seeds : [seeds];
  if (isUrl(first) && others.length === 0) return locationOfUrl(first.trim());
  const texts = [first, ...others];
  if (!texts.every((text) => typeof text === 'string')) throw notSeeds(seeds);
  // A password may have commas, so this is checked before the text is split.
  if (texts.some((text) => isUrl(text) || (text.includes('@') && !text.includes('unix:')))) {
    throw wrongArgument(`give addresses, or one URL for all seeds, like ${EXAMPLE}; not ${shown(seeds)}`);
  }
  // In a list, the path of a Unix socket may have commas.
  const list = texts.flatMap((text) => (Array.isArray(seeds) && text.includes('unix:') ? text : text.split(',')));
  return { seeds: addressesOf(list, seeds), isSecure: false };
}

function locationOfUrl(url: string): ClusterLocation {
  const [prefix = '', scheme = ''] = SCHEME.exec(url) ?? [];
  if (!/^henges?$/i.test(scheme)) {
    throw wrongArgument(`a URL begins with henge://, or with henges:// for TLS, like ${EXAMPLE}; not ${shown(url)}`);
  }
  const rest = url.slice(prefix.length);
  if (/henges?:\/\//i.test(rest)) throw wrongArgument(`give one URL for all seeds, like ${EXAMPLE}`);
  // The last @ ends the password, so other special characters need no escape.
  const at = rest.lastIndexOf('@');
  const queryAt = rest.indexOf('?', at + 1);
  const query = queryAt < 0 ? {} : settingsIn(rest.slice(queryAt + 1));
  const hosts = rest.slice(at + 1, queryAt < 0 ? undefined : queryAt).replace(/\/$/, '');
  if (query === undefined || !/^[\w.,\s:%[\]-]*$/.test(hosts)) {
    const rule = 'a URL has no path, query or fragment, except ?forward=auto, always or never, and ?hashTags=false';
    throw wrongArgument(`${rule}; pass other settings as options, not as in ${shown(url)}`);
  }
  const userInfo = rest.slice(0, Math.max(0, at));
  const colon = userInfo.indexOf(':');
  return {
    seeds: addressesOf(hosts.split(','), url),
    isSecure: scheme.toLowerCase() === 'henges',
    user: decoded('user', colon < 0 ? userInfo : userInfo.slice(0, colon)) || undefined,
    password: colon < 0 ? undefined : decoded('password', userInfo.slice(colon + 1)),
    ...query,
  };
}

/** Undefined if the query has an unknown setting, or one twice. */
function settingsIn(query: string): Pick<ClusterLocation, 'forward' | 'hashTags'> | undefined {
  const pairs = query.split('&');
  const forward = FORWARD_MODES.find((mode) => pairs.includes(`forward=${mode}`));
  const hashTags = [true, false].find((value) => pairs.includes(`hashTags=${value}`));
  const settings = { ...(forward && { forward }), ...(hashTags !== undefined && { hashTags }) };
  return Object.keys(settings).length === pairs.length ? settings : undefined;
}

function decoded(what: string, text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // The text may be secret, so neither it nor the cause goes into the error.
    throw wrongArgument(`the ${what} in the URL has a % that is not an escape; write it as %25`);
  }
}

function addressesOf(list: readonly string[], given: unknown): string[] {
  const addresses = list.map((seed) => seed.trim()).flatMap((seed) => (seed === '' ? [] : withPort(seed)));
  if (addresses.length === 0) throw notSeeds(given);
  for (const address of addresses) {
    try {
      endpointOf(address);
    } catch (error) {
      // In a URL that lacks its @, the wrong port may be a password.
      throw isUrl(given) ? wrongArgument(`the URL's nodes must be HOST or HOST:PORT, like ${EXAMPLE}`) : error;
    }
  }
  return addresses;
}

function withPort(seed: string): string {
  if (/^\d+$/.test(seed)) return `127.0.0.1:${seed}`;
  if (/^([\w.-]+|\[.+\])$/.test(seed)) return `${seed}:${PORT_DEFAULT}`;
  // `::1:7411` could be an address alone too, but means port 7411 of ::1.
  const [, host = ''] = /^(.*):\d+$/.exec(seed) ?? [];
  return isIPv6(seed) && !isIPv6(host) ? `[${seed}]:${PORT_DEFAULT}` : seed;
}

const notSeeds = (seeds: unknown) => wrongArgument(`seeds are addresses like '10.0.0.1:7411', not ${shown(seeds)}`);
