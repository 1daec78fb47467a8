/** The option `addressMap`: where this process reaches nodes whose advertised addresses it cannot use. */

import { endpointOf } from '../base/address.js';
import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';

/** Keys are advertised addresses or node names. @throws HengeError INVALID_ARGUMENT */
export function parseAddressMap(given: unknown): ReadonlyMap<string, string> {
  if (given === undefined) return new Map();
  const kind = Object.prototype.toString.call(given);
  if (kind !== '[object Object]' && kind !== '[object Map]') throw wrongMap(given);
  const map = new Map(kind === '[object Map]' ? (given as Map<string, string>) : Object.entries(given as object));
  for (const [from, to] of map) {
    if (typeof from !== 'string' || typeof to !== 'string') throw wrongMap(given);
    endpointOf(to);
  }
  return map;
}

const wrongMap = (given: unknown): Error =>
  wrongArgument(`addressMap must be like { '10.0.0.1:7411': '127.0.0.1:9001' }, not ${shown(given)}`);
