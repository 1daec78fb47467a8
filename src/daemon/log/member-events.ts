/** What an epoch means for its members, in sentences for the log: a failover is a warning that wakes somebody up. */
import type { TopologyMember, TopologyView } from '../../cluster/index.js';
import { withoutBypass } from '../../ring/index.js';
import { lostAfter } from '../../status/lost-nodes.js';
import type { Logger } from './log.js';

export interface MemberNews {
  readonly event:
    | 'failover'
    | 'member-joined'
    | 'member-left'
    | 'member-resting'
    | 'member-returning'
    | 'member-in'
    | 'member-demoted'
    | 'member-bypassed'
    | 'member-promoted';
  readonly level: 'info' | 'warn';
  readonly member: string;
  readonly text: string;
}

export function logEpoch(log: Logger, before: TopologyView, view: TopologyView): void {
  const { epoch, members } = withoutBypass(view);
  for (const { event, level, text, member } of changesOf(before, view)) log[level]({ event, member, epoch }, text);
  const namesIn = (state: string) => members.filter((member) => member.state === state).map(({ name }) => name);
  const overlay = { away: namesIn('away'), returning: namesIn('returning') };
  const demoted = members.filter(({ isDemoted }) => isDemoted).map(({ name }) => name);
  log.info(
    { event: 'topology', epoch, ...overlay, demoted, isFilling: view.isFilling },
    `the topology: epoch ${epoch}`,
  );
}

export function changesOf(before: TopologyView, after: TopologyView): readonly MemberNews[] {
  const known = new Map(withoutBypass(before).members.map((member) => [member.name, member]));
  const news = withoutBypass(after).members.flatMap((member) => {
    const former = known.get(member.name);
    known.delete(member.name);
    const ofState = former?.state === member.state ? [] : newsOf(member, former?.state, after.epoch);
    return [...ofState, ...demotionNews(member, former)];
  });
  const left = before.members.filter(({ name }) => known.has(name));
  const lost = lostAfter([], { before, after }, 0).map(({ name }) => name);
  return [...news, ...left.map((member) => departureOf(member, before, lost.includes(member.name)))];
}

function departureOf(
  { name, isJoining }: TopologyMember,
  { isCancelled, isSuspended }: TopologyView,
  isLost: boolean,
): MemberNews {
  const isPlanned = !isJoining || (isCancelled && !isSuspended);
  if (isPlanned && !isLost) return info('member-left', name, 'has left the cluster');
  const how = isPlanned
    ? 'without a drain: it was given up'
    : 'before its join ended. Check that it runs and can be reached';
  const text = `${name} has left the cluster ${how}`;
  return { event: 'member-left', level: 'warn', member: name, text };
}

const info = (event: MemberNews['event'], member: string, what: string): MemberNews => ({
  event,
  level: 'info',
  member,
  text: `${member} ${what}`,
});

function demotionNews({ name, isDemoted, isBypassed }: TopologyMember, former?: TopologyMember): MemberNews[] {
  if (!isDemoted) return former?.isDemoted ? [info('member-promoted', name, 'is no longer demoted')] : [];
  const demoted = info('member-demoted', name, 'is demoted: it keeps its copies, and other nodes lead its slots');
  const bypassed = info('member-bypassed', name, 'is bypassed: writes no longer wait for it');
  return [...(former?.isDemoted ? [] : [demoted]), ...(isBypassed && !former?.isBypassed ? [bypassed] : [])];
}

function newsOf(
  { name, state, isResting, isDemoted }: TopologyMember,
  former: TopologyMember['state'] | undefined,
  epoch: number,
): MemberNews[] {
  if (former === undefined) return [info('member-joined', name, 'joins the cluster')];
  if (state === 'away' && isResting === true) {
    return [info('member-resting', name, `is about to stop: other nodes lead its slots from epoch ${epoch} on`)];
  }
  if (state === 'away') {
    const text =
      `FAILOVER: ${name} does not answer, or is cut off. ` +
      `Other nodes lead its slots since epoch ${epoch}. See to that node`;
    return [{ event: 'failover', level: 'warn', member: name, text }];
  }
  if (state === 'returning') {
    return [info('member-returning', name, 'is back and catches up with missed writes; it leads no slots until then')];
  }
  const wasMissing = former === 'returning' || former === 'away';
  const role = isDemoted ? 'stays demoted' : 'leads its slots';
  return wasMissing ? [info('member-in', name, `has all its copies again and ${role}`)] : [];
}
