/**
 * Parses changes of the member list (`--add d:2:east`), and applies them to the present members. A change that does not
 * fit the present members is a UsageError.
 */
import { InvalidArgumentError } from 'commander';
import { NodeName } from '../../cluster/index.js';
import { type RingMember, WEIGHT_MAX } from '../../ring/index.js';
import { UsageError } from '../command.js';

export type Wish =
  | { readonly kind: 'add'; readonly name: string; readonly weight: number; readonly zone: string }
  | { readonly kind: 'remove'; readonly name: string }
  | { readonly kind: 'weight'; readonly name: string; readonly weight: number }
  | { readonly kind: 'zone'; readonly name: string; readonly zone: string };

/** Zone of a node that is started without --zone. */
const ZONE_DEFAULT = 'default';

export function parseAdd(text: string): Wish {
  const [name = '', weight = '', zone = '', ...rest] = text.split(':');
  if (rest.length > 0) throw new InvalidArgumentError('Give NAME, NAME:WEIGHT or NAME:WEIGHT:ZONE.');
  return {
    kind: 'add',
    name: checkedName(name),
    weight: weight === '' ? 1 : parseWeight(weight),
    zone: zone === '' ? ZONE_DEFAULT : zone,
  };
}

export function parseRemove(text: string): Wish {
  return { kind: 'remove', name: checkedName(text) };
}

export function parseReweight(text: string): Wish {
  const [name = '', weight, ...rest] = text.split('=');
  if (weight === undefined || rest.length > 0) throw new InvalidArgumentError('Give NODE=WEIGHT.');
  return { kind: 'weight', name: checkedName(name), weight: parseWeight(weight) };
}

export function parseRezone(text: string): Wish {
  const [name = '', zone = '', ...rest] = text.split('=');
  if (zone === '' || rest.length > 0) throw new InvalidArgumentError('Give NODE=ZONE.');
  return { kind: 'zone', name: checkedName(name), zone };
}

function checkedName(name: string): string {
  if (NodeName.safeParse(name).success) return name;
  throw new InvalidArgumentError(`'${name}' is not a node name: 1 to 63 letters, digits, dots, dashes, underscores.`);
}

function parseWeight(text: string): number {
  const weight = Number(text);
  if (text.trim() === '' || !(weight > 0) || weight > WEIGHT_MAX) {
    throw new InvalidArgumentError(`A weight is a number above 0 and at most ${WEIGHT_MAX}, not '${text}'.`);
  }
  return weight;
}

/**
 * Applies all wishes to the members. The order of the wishes does not matter: each names a different node, except that
 * one node may get both a new weight and a new zone.
 */
export function membersAfter<Member extends RingMember>(
  members: readonly Member[],
  wishes: readonly Wish[],
): readonly (Member | RingMember)[] {
  const after = new Map<string, Member | RingMember>(members.map((member) => [member.name, member]));
  const named = new Map<string, Wish['kind']>();
  for (const wish of wishes) {
    const { name } = wish;
    if (!areOfOneNode(named.get(name), wish.kind)) throw new UsageError(`'${name}' is named twice.`);
    named.set(name, wish.kind);
    const member = after.get(name);
    if (wish.kind === 'add') {
      if (member !== undefined) throw new UsageError(`'${name}' is a member already.`);
      after.set(name, { name, weight: wish.weight, zone: wish.zone });
      continue;
    }
    if (member === undefined)
      throw new UsageError(`There is no node '${name}'; there are ${members.map((each) => each.name).join(', ')}.`);
    if (wish.kind === 'remove') after.delete(name);
    else if (wish.kind === 'weight') after.set(name, { ...member, weight: wish.weight });
    else after.set(name, { ...member, zone: wish.zone });
  }
  if (after.size === 0) throw new UsageError('No node would be left.');
  return [...after.values()];
}

const areOfOneNode = (before: Wish['kind'] | undefined, kind: Wish['kind']): boolean =>
  before === undefined || (before === 'weight' && kind === 'zone') || (before === 'zone' && kind === 'weight');
