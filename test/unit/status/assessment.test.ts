import { expect, it } from 'vitest';
import { slotsWhere } from '../../../src/cluster/index.js';
import { epochReplicaSets, publishTable, REPLICAS_MAX, ReplicaRole, roleOf, SLOTS } from '../../../src/ring/index.js';
import { type AssessedTopology, assess, type MemberStats } from '../../../src/status/assessment.js';
import { examine, type NodeFacts, ORPHANED } from '../../../src/status/health.js';
import { verdictOf } from '../../../src/status/verdict.js';

const ALL = Buffer.alloc(SLOTS / 8, 0xff).toString('base64');
const SOUND: MemberStats = { epoch: 1, uptimeMs: 60_000, unreachable: [], incomplete: '', ledItems: 100 };

type Told = MemberStats & {
  readonly state?: string;
  readonly isJoining?: boolean;
  readonly isSilent?: boolean;
};

function topologyOf(told: Readonly<Record<string, Told>>, rf: number): AssessedTopology {
  const members = Object.entries(told).map(([name, { state = 'in', isJoining = false }], at) => {
    return { name, number: at + 1, address: `${name}:7411`, zone: '', weight: 1, state, isJoining };
  });
  const base = members.filter(({ isJoining }) => !isJoining);
  const change = base.length < members.length && { nextTable: publishTable(members) };
  return { epoch: 1, rf, members, table: publishTable(base), ...change };
}

function assessed(told: Readonly<Record<string, Told>>, rf = 2, gone?: readonly string[]) {
  const topology = { ...topologyOf(told, rf), ...(gone && { gone }) };
  const responses = Object.entries(told).map(
    ([name, one]) => [name, one.isSilent ? 'refused' : { ...SOUND, ...one }] as const,
  );
  const assessment = assess(topology, new Map<string, MemberStats | string>(responses));
  const problems = assessment.findings.filter(({ level }) => level === 'problem').map(({ code }) => code);
  return { ...assessment, problems };
}

it('a sound cluster has no finding', () => {
  expect(assessed({ a: {}, b: {}, c: {} })).toMatchObject({ findings: [], copiesMin: 2, distinctItems: 300 });
});

it('a link that is cut both ways is one problem, and affects the slots of both directions', () => {
  const [there, back] = [{ unreachable: ['b'] }, { unreachable: ['a'] }];
  const slots = assessed({ a: there, b: {}, c: {} }).cutSlots + assessed({ a: {}, b: back, c: {} }).cutSlots;
  expect(slots / SLOTS).toBeCloseTo(1 / 3, 1);
  expect(assessed({ a: there, b: back, c: {} })).toMatchObject({
    problems: ['cut-link'],
    cutLinks: [{ nodes: ['a', 'b'], isBothWays: true, slots, noQuorumSlots: slots }],
    copiesMin: 1,
    underReplicatedSlots: slots,
  });
});

it('with three copies a cut link leaves a quorum', () => {
  const told = { a: { unreachable: ['b'] }, b: {}, c: {} };
  expect(assessed(told, 3)).toMatchObject({ copiesMin: 2, cutLinks: [{ noQuorumSlots: 0 }] });
});

it.each<[Told, number, string]>([
  [{}, 2, 'one of them steps aside'],
  [{}, 1, 'Neither steps aside'],
  [{ state: 'returning' }, 2, 'Neither steps aside'],
  [{ state: 'away' }, 2, 'Neither steps aside'],
])('the remedy for a cut link beside a member with %j and with %i copies says: %s', (c, rf, words) => {
  const { findings } = assessed({ a: { unreachable: ['b'] }, b: {}, c }, rf);
  expect(findings.find(({ code }) => code === 'cut-link')?.remedy).toContain(words);
});

it('a cut link to a joining node affects the slots that it gets', () => {
  const { cutSlots, copiesMin } = assessed({ a: { unreachable: ['c'] }, b: {}, c: { isJoining: true } });
  expect([cutSlots > 0, copiesMin]).toEqual([true, 2]);
});

it('a partition names only some of its links', () => {
  const [left, right] = [[...'abcd'], [...'efgh']];
  const told = [...left.map((name) => [name, { unreachable: right }]), ...right.map((name) => [name, {}])];
  expect(assessed(Object.fromEntries(told)).findings[8]?.text).toMatch(/^8 more links are cut/);
});

it('a node that has just restarted is no cut link', () => {
  expect(assessed({ a: { unreachable: ['b'] }, b: { uptimeMs: 900 }, c: {} }).findings).toEqual([]);
});

it('a dead member is one problem before its failover, and its items and replicas still count', () => {
  const witness: Told = { unreachable: ['c'], backedItems: [['c', 50]], incomplete: '' };
  const found = assessed({ a: witness, b: witness, c: { isSilent: true } });
  expect(found).toMatchObject({ problems: ['no-answer'], copiesMin: 1, distinctItems: 300 });
});

it('the address of a silent node is in doubt only while it joins', () => {
  const remedyFor = (c: Told) =>
    assessed({ a: {}, b: {}, c }).findings.find(({ code }) => code === 'no-answer')?.remedy;
  expect(remedyFor({ isSilent: true })).not.toContain('--advertise');
  expect(remedyFor({ isSilent: true, isJoining: true })).toContain('--advertise');
});

it('a member that is silent only behind a cut link keeps its other copies', () => {
  const found = assessed({ a: { unreachable: ['b'] }, b: { isSilent: true }, c: {} });
  expect(found).toMatchObject({ problems: ['cut-link'], underReplicatedSlots: found.cutSlots });
});

it('replicas that are not in sync do not count', () => {
  const { underReplicatedSlots, findings } = assessed({ a: {}, b: {}, c: { incomplete: ALL } });
  expect(underReplicatedSlots / SLOTS).toBeCloseTo(1 / 3, 1);
  expect(findings).toMatchObject([
    { level: 'warning', text: expect.stringContaining('replicas on c are not in sync') },
  ]);
});

const shortageIn = (told: Readonly<Record<string, Told>>, gone?: readonly string[]) =>
  assessed(told, 2, gone).findings.find(({ code }) => code === 'under-replicated');

/** The slots of a cluster of a, b and c in which `name` stands in for c, or is a replica of c. */
function orphanedOn(name: string, c: Told): string {
  const topology = topologyOf({ a: {}, b: {}, c }, 2);
  const { replicaSetOf, replicaSets, roles } = epochReplicaSets(topology);
  const number = topology.members.find((member) => member.name === name)?.number ?? 0;
  const isOrphaned = (slot: number): boolean => {
    const first = (replicaSetOf[slot] as number) * REPLICAS_MAX;
    const place = replicaSets.subarray(first, first + REPLICAS_MAX).indexOf(number);
    return place > 0 && (replicaSets[first] === 3 || roleOf(roles[first + place] as number) === ReplicaRole.STAND_IN);
  };
  return Buffer.from(slotsWhere(SLOTS, isOrphaned)).toString('base64');
}

it.each(['in', 'away'])('a dead member that is %s is the only cause of the copies that lack', (state) => {
  const c = { state, isSilent: true };
  const [a, b] = [{ incomplete: orphanedOn('a', c) }, { incomplete: orphanedOn('b', c) }];
  expect(shortageIn({ a, b, c })).toMatchObject({
    nodes: ['c'],
    text: expect.stringMatching(/1 of 2 copies; the copies on c are missing$/),
  });
  expect(shortageIn({ a: { incomplete: ALL }, b, c })?.text).toMatch(/are missing; replicas on a are not in sync$/);
});

it('members that rebuild the copies of a dead one are not said to lag', () => {
  expect(shortageIn({ a: { incomplete: ALL }, b: { incomplete: ALL } }, ['c'])?.text).toMatch(
    /copies; the copies of c are being rebuilt on a, b$/,
  );
});

it('stand-ins count when they are filled', () => {
  const c = { state: 'away', isSilent: true };
  expect(assessed({ a: { incomplete: ALL }, b: { incomplete: ALL }, c }).copiesMin).toBe(1);
  expect(assessed({ a: {}, b: {}, c })).toMatchObject({ copiesMin: 2, problems: ['no-answer'] });
});

it('the in-memory node, which reports little, has no finding and leads all its items', () => {
  const members = [{ name: 'a', number: 1, address: '', zone: '', weight: 1, state: 'in' }];
  const topology = { epoch: 1, rf: 1, members, table: publishTable(members) };
  expect(assess(topology, new Map([['a', { items: 200 }]]))).toMatchObject({ findings: [], distinctItems: 200 });
});

const FACTS: NodeFacts = {
  isDraining: false,
  isAnswering: true,
  isFenced: false,
  hasLease: true,
  self: undefined,
  hasLivingMembers: true,
  isCoordinator: false,
  slotsLed: 0,
  isClockOff: false,
  peerClocksAheadMs: [],
  brokenLinks: [],
};

it.each([
  ['joining', { state: 'in', isJoining: true }, {}, []],
  ['joining', { state: 'in', isJoining: true }, { self: undefined }, []],
  ['in', { state: 'in', slots: 5_461 }, { self: undefined }, []],
  ['drain', { state: 'drain', slots: 0 }, { self: undefined }, []],
  ['not serving', { state: 'in', slots: 0 }, { self: undefined }, ['not-serving']],
  ['returning', { state: 'returning' }, {}, []],
  ['stopping', { state: 'in' }, { isDraining: true }, []],
  ['away', { state: 'away', uptimeMs: 800 }, {}, []],
  ['away', { state: 'away' }, {}, ['not-serving']],
  ['not serving', { state: 'returning' }, { isClockOff: true }, ['not-serving']],
  ['not serving', { state: 'in', isJoining: true }, { isFenced: true }, ['not-serving']],
] as const)('a member is shown as %s if it is %o with %o', (condition, member, facts, problems) => {
  const self = { name: 'c', number: 3, address: '', zone: '', weight: 1, ...member };
  const findings = examine({ ...FACTS, self, ...facts });
  expect(findings.reasons).not.toEqual([]);
  expect(assessed({ a: {}, b: {}, c: { ...member, findings } })).toMatchObject({
    problems,
    members: [{}, {}, { condition }],
  });
});

it.each([
  ['in', 'orphaned', '3 of 3 nodes serve'],
  ['away', 'away', '2 of 3 nodes serve'],
])('a member that is %s and has lost its primary process is %s: %s', (state, condition, serving) => {
  const { members, findings, problems } = assessed({ a: {}, b: {}, c: { state, findings: ORPHANED } });
  expect([members[2]?.condition, problems]).toEqual([condition, ['not-serving']]);
  const rebalance = { state: 'idle', isPaused: false } as const;
  expect(verdictOf({ findings, nodes: members, rebalance, lost: [] }).text).toContain(`1 problem: ${serving},`);
});

it('calls that keep failing are one problem, and a lack of copies is none once they are back', () => {
  const warningsOf = (...failing: NonNullable<NodeFacts['failing']>) => ({
    findings: { ...examine({ ...FACTS, failing }), reasons: [] },
  });
  const [short, few] = [warningsOf('out-of-memory'), warningsOf('too-few-copies')];
  const problem = { level: 'problem', code: 'calls-failing', nodes: ['a', 'b'] };
  expect(assessed({ a: short, b: short, c: {} }).findings).toMatchObject([problem]);
  expect(assessed({ a: few, b: few }, 3).findings).toMatchObject([problem]);
  expect(assessed({ a: few, b: few }).findings).toEqual([]);
});

it('a possible loss says which calls wait, for whom, and how to end the wait', () => {
  const away = { state: 'away', isSilent: true };
  const { findings } = assessed({ a: { possibleLossSlots: 9, awaitingSlots: 9 }, b: away, c: away, d: {} });
  expect(findings.find(({ code }) => code === 'node-warning')).toMatchObject({
    text: expect.stringMatching(/calls at quorum .* wait for b, c$/),
    remedy: expect.stringContaining('henge remove b c'),
  });
});

it('a possible loss counts the slots of a failover, which alone is no warning', () => {
  const textsOf = (possibleLossSlots: number): string =>
    assessed({ a: { possibleLossSlots, takingOverSlots: 4 }, b: {} })
      .findings.map(({ text }) => text)
      .join();
  expect(textsOf(9)).toContain('may lack acknowledged writes in 9 slots');
  expect(textsOf(4)).not.toContain('may lack');
});

it("judges a node's findings by their codes, whatever their words", () => {
  const warnings = [
    { code: 'registry-unwritable', text: 'x' },
    { code: 'out-of-memory', text: 'x' },
  ] as const;
  const findings = { reasons: [{ code: 'draining', text: 'x' }], warnings } as const;
  expect(assessed({ a: { findings }, b: {} })).toMatchObject({
    members: [{ condition: 'stopping' }, { condition: 'in' }],
    findings: [{ code: 'calls-failing' }, { code: 'registry-unwritable' }],
  });
});

it('a member that is kept out for its release is one problem, and nobody is told to remove it', () => {
  const told = { keptOut: ['c'] };
  const { findings, members } = assessed({ a: told, b: told, c: { state: 'away', isSilent: true } });
  expect(findings.filter(({ nodes }) => nodes.includes('c'))).toEqual([
    {
      level: 'problem',
      code: 'kept-out',
      nodes: ['c'],
      text: 'c runs a release before 0.7.0, and is kept out',
      remedy: 'Stop it, and start it with this version.',
    },
  ]);
  expect(members.map(({ hasProblem }) => hasProblem)).toEqual([false, false, true]);
});

const awaiting = (awaited: string, facts: Partial<NodeFacts> = {}): Told => {
  const self = { name: 'a', number: 1, address: '', zone: '', weight: 1, state: 'in' } as const;
  const peers = { awaited: [...awaited], links: [], isLagging: false, slowness: { nodes: [], links: [] } };
  return { ...peers, findings: examine({ ...FACTS, self, peers, ...facts }) };
};
const SILENT: Told = { isSilent: true };

it('a cluster that waits for most of its members says so first, and names the command that ends the wait', () => {
  const { findings, members } = assessed({ a: awaiting('bc'), b: SILENT, c: SILENT });
  expect(findings[0]).toMatchObject({
    code: 'no-majority',
    nodes: ['b', 'c'],
    text: expect.stringContaining('the cluster refuses all calls: b, c are silent'),
    remedy: expect.stringContaining('old values, and end the wait with: henge remove b c.'),
  });
  expect(members[0]?.condition).toBe('not serving');
});

it('the registry must be restored before that command', () => {
  const { findings } = assessed({ a: awaiting('bc', { hasLease: false }), b: SILENT, c: SILENT });
  expect(findings[0]?.remedy).toContain('restore the registry, and end the wait');
});

it('nobody is told to remove members because one node does not reach them', () => {
  expect(assessed({ a: awaiting('bc'), b: {}, c: SILENT }).problems).toEqual(['not-serving', 'no-answer']);
});
