/**
 * Names a part of a value in error messages: `value.users[1].team`. The encoder knows only which objects it is in, so
 * the keys between them are searched for once it has failed.
 */

import { shown } from '../../base/arguments.js';
import { objectKindOf } from './built-ins.js';

/** Steps that are shown at each end of a long path. */
const END_STEPS_MAX = 8;

/** The path to the last of the objects, each of which is a part of the one before. */
export function pathOf(objects: readonly object[]): string {
  const steps = objects.slice(1).map((child, at) => stepTo(child, objects[at] as object));
  if (steps.length > 2 * END_STEPS_MAX) steps.splice(END_STEPS_MAX, steps.length - 2 * END_STEPS_MAX, ' ... ');
  return `value${steps.join('')}`;
}

export function stepOf(key: string | number): string {
  return typeof key === 'string' && /^[a-z_$][\w$]*$/i.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}

/** Empty if the child was computed, as by a toJSON. */
function stepTo(child: object, parent: object): string {
  const kind = objectKindOf(parent);
  if (Array.isArray(parent) || kind === 'Set') {
    const at = [...(parent as Iterable<unknown>)].indexOf(child);
    return at < 0 ? '' : stepOf(at);
  }
  if (kind === 'Map') {
    for (const [key, item] of parent as Map<unknown, unknown>) {
      if (key === child) return '.keys()';
      if (item === child) return `.get(${typeof key === 'object' ? '...' : shown(key)})`;
    }
  }
  const key = (kind === 'Error' ? ['errors', 'cause'] : Object.keys(parent)).find((key) => holds(parent, key, child));
  if (key !== undefined) return stepOf(key);
  // A getter may return a new object each time, so only a single one can be named.
  const [getter, other] = Object.keys(parent).filter((name) => Object.getOwnPropertyDescriptor(parent, name)?.get);
  return getter === undefined || other !== undefined || 'toJSON' in parent ? '' : stepOf(getter);
}

function holds(parent: object, key: string, child: object): boolean {
  try {
    return Reflect.get(parent, key) === child;
  } catch {
    // A toJSON may leave out a getter that throws, whose error must not replace ours.
    return false;
  }
}
