/**
 * Two memories of one cluster, joined by a link whose bytes the test carries, to test the addon's interface for
 * replication. The native code behind it is tested in native/test/replicate_test.cc.
 */
import { afterEach, describe, expect, it } from 'vitest';
import {
  helloExtras,
  Opcode,
  Role,
  readRequest,
  readResponse,
  requestFrame,
  responseFrame,
  SLOTS,
  Status,
} from '../../../src/protocol/index.js';
import { ROW_MAX } from '../../../src/ring/index.js';
import { loadAddon, type NativeArena, type NativeWorker, SlotState } from '../../../src/store/index.js';
import { statesOf } from '../../support/slot-words.js';

const addon = loadAddon();
const LEADER = 1;
const COPY = 2;
const QUORUM = 1;
const LOST = 0xff;
const ALL_SLOTS = Buffer.alloc(SLOTS / 8, 0xff);

const NOTHING = Buffer.alloc(0);

/** A node with one worker, whose bytes the test carries. */
class Node {
  readonly arena: NativeArena;
  readonly worker: NativeWorker;

  constructor(readonly number: number) {
    this.arena = addon.create({
      bytes: 16 * 1024 * 1024,
      valueBytesMax: 64 * 1024,
      nodeName: `node-${number}`,
      nodeNumber: number,
      isClockManual: true,
      hashSeed: 7n,
    });
    this.arena.setClock(1_700_000_000_000, 1_700_000_000_000);
    this.worker = this.arena.worker();
    this.install(1);
  }

  install(epoch: number, row = [LEADER, COPY]): boolean {
    const [rowOf, rows, roles] = [new Uint16Array(SLOTS), new Uint16Array(ROW_MAX), new Uint8Array(ROW_MAX)];
    rows.set(row);
    return this.worker.install({ epoch, rf: 2, rowOf, rows, roles, isFounding: true });
  }

  /** Gives `bytes` to one connection, and returns what all connections are sent afterwards. */
  receive(connection: number, bytes: Buffer): Map<number, Buffer> {
    this.worker.receive(connection, bytes);
    return this.delivered();
  }

  delivered(): Map<number, Buffer> {
    const sent = new Map<number, Buffer>();
    for (const { connection, bytes } of this.worker.deliver()) {
      sent.set(connection, Buffer.concat([sent.get(connection) ?? NOTHING, bytes]));
    }
    return sent;
  }

  greeted(role: (typeof Role)[keyof typeof Role], nodeNumber = 0): number {
    const connection = this.worker.connect(false);
    this.receive(connection, requestFrame({ opcode: Opcode.HELLO, id: 1, extras: helloExtras(role) }));
    this.worker.takeNews();
    this.worker.greet(connection, role, nodeNumber, NOTHING);
    this.delivered();
    return connection;
  }

  close(): void {
    this.worker.close();
    this.arena.close(false);
  }
}

const nodes: Node[] = [];

/** A leader with a link to its replica, and both ends of the link. */
function joined() {
  const [leader, copy] = [new Node(LEADER), new Node(COPY)];
  nodes.push(leader, copy);
  const inbound = copy.greeted(Role.PEER, LEADER);
  const link = leader.worker.connect(true);
  leader.worker.linkUp(link, COPY, 0);
  return { leader, copy, link, inbound };
}

const set = (id: number, level = 0, deadlineMs = 0) =>
  requestFrame({
    opcode: Opcode.SET,
    id,
    flags: level,
    deadlineMs,
    extras: Buffer.alloc(8),
    key: Buffer.from('city:3'),
    value: Buffer.from('Lagos'),
  });

const probe = () => requestFrame({ opcode: Opcode.PROBE, id: 1 });

afterEach(() => {
  for (const node of nodes.splice(0)) node.close();
});

describe('a link', () => {
  it("carries a write to the replica, and its acknowledgement leads to the client's answer", () => {
    const { leader, copy, link, inbound } = joined();
    const client = leader.greeted(Role.CLIENT);
    const sent = leader.receive(client, set(2, QUORUM));
    expect([...sent.keys()]).toEqual([link]);
    const requests = sent.get(link) ?? NOTHING;
    expect(readRequest(requests, 0)).toMatchObject({ opcode: Opcode.REPLICATE, key: Buffer.from('city:3') });
    const acknowledgement = copy.receive(inbound, requests).get(inbound) ?? NOTHING;
    expect(copy.arena.stats().items).toBe(1);
    const answers = leader.receive(link, acknowledgement);
    expect(readResponse(answers.get(client) ?? NOTHING, 0)).toMatchObject({ id: 2, status: Status.OK });
  });

  it('refuses a frame above the own limit if its answer could grow with it', () => {
    const { copy, inbound } = joined();
    const answers = copy.receive(inbound, requestFrame({ opcode: Opcode.USED, id: 2, value: Buffer.alloc(2 ** 20) }));
    const answer = readResponse(answers.get(inbound) ?? NOTHING, 0);
    expect(answer).toMatchObject({ status: Status.PROTOCOL_ERROR });
    expect(answer?.value.toString()).toMatch(/^Only a frame with items/);
  });

  it("carries frames between the JavaScript of two nodes, with the sender's number, and their answers", () => {
    const { leader, copy, link, inbound } = joined();
    const id = leader.worker.request(link, probe());
    copy.receive(inbound, leader.delivered().get(link) ?? NOTHING);
    expect(copy.worker.takeNews()?.frames).toMatchObject([
      { connection: inbound, nodeNumber: LEADER, requestId: id, opcode: Opcode.PROBE },
    ]);
    leader.receive(link, responseFrame({ id, status: Status.OK, value: Buffer.from('{}') }));
    expect(leader.worker.takeAnswers()).toEqual([
      { connection: link, requestId: id, status: Status.OK, extras: NOTHING, value: Buffer.from('{}') },
    ]);
  });

  it('reports lost requests when it ends, and lets writes wait for the next link', () => {
    const { leader, link } = joined();
    const client = leader.greeted(Role.CLIENT);
    const id = leader.worker.request(link, probe());
    leader.receive(client, set(2, QUORUM));
    leader.worker.lost(link);
    expect(leader.worker.takeNews()?.ended).toEqual([{ connection: link, nodeNumber: COPY, isLink: true }]);
    expect(leader.worker.takeAnswers()).toMatchObject([{ requestId: id, status: LOST }]);
    expect(leader.delivered().size).toBe(0);
    expect(leader.worker.peerBits(COPY).missed.some((byte) => byte !== 0)).toBe(true);
  });

  it('is closed if the other end breaks the protocol, and takes no more requests', () => {
    const { leader, link } = joined();
    const id = leader.worker.request(link, probe());
    const sent = leader.receive(link, responseFrame({ status: Status.OK, id: 99 }));
    expect([...sent.keys()]).toEqual([link]);
    expect(leader.worker.takeNews()?.ended).toMatchObject([{ connection: link, isLink: true }]);
    expect(leader.worker.takeAnswers()).toMatchObject([{ requestId: id, status: LOST }]);
    expect(leader.worker.request(link, probe())).toBe(0);
  });

  it("follows the memory's clock: a write waits until its deadline", () => {
    const { leader, link } = joined();
    const client = leader.greeted(Role.CLIENT);
    leader.receive(client, set(2, QUORUM, 500));
    leader.arena.setClock(1_700_000_000_499, 1_700_000_000_499);
    leader.worker.tick();
    expect(leader.delivered().size).toBe(0);
    leader.arena.setClock(1_700_000_000_500, 1_700_000_000_500);
    leader.worker.tick();
    const sent = leader.delivered();
    expect(readResponse(sent.get(client) ?? NOTHING, 0).status).toBe(Status.NOT_ENOUGH_REPLICAS);
    expect(sent.has(link)).toBe(false);
  });

  it('holds frames from an epoch that is not installed yet, and reports that epoch', () => {
    const { leader, copy, link, inbound } = joined();
    expect(leader.install(2)).toBe(true);
    const writes = leader.receive(leader.greeted(Role.CLIENT), set(2)).get(link) ?? NOTHING;
    expect(copy.receive(inbound, writes).size).toBe(0);
    expect(copy.worker.takeNews()?.ahead).toEqual([{ epoch: 2, nodeNumber: LEADER }]);
    copy.install(2);
    expect(readResponse(copy.delivered().get(inbound) ?? NOTHING, 0).status).toBe(Status.OK);
  });

  it('refuses wrong arguments, and names them', () => {
    const { leader, link } = joined();
    const { worker } = leader;
    expect(worker.linkUp(worker.connect(true), COPY, 0)).toBe(false);
    expect(() => worker.linkUp(worker.connect(true), 65_536, 0)).toThrow(/argument 2 must be .* 0 to 65535/);
    expect(worker.request(worker.connect(true), probe())).toBe(0);
    expect(() => worker.request(link, Buffer.alloc(3))).toThrow(RangeError);
    expect(() => worker.greet(worker.connect(false), Role.PEER, 70_000, NOTHING)).toThrow(/nodeNumber/);
    for (let count = 0; count < 1024; count++) expect(worker.request(link, probe())).not.toBe(0);
    expect(worker.request(link, probe())).toBe(0);
  });
});

describe('slots', () => {
  it('are led by one node and joining on the other, until that one is declared in sync', () => {
    const { leader, copy, inbound } = joined();
    expect(statesOf(leader.worker).every((state) => state === SlotState.PRIMARY)).toBe(true);
    expect(statesOf(copy.worker).every((state) => state === SlotState.JOINING)).toBe(true);
    const declared = leader.worker.declareSynced(COPY, ALL_SLOTS);
    expect(declared).toEqual(ALL_SLOTS);
    const frame = requestFrame({
      opcode: Opcode.SYNCED,
      id: 5,
      extras: Buffer.from([1, 0, 0, 0]),
      value: Buffer.from(declared),
    });
    const answer = readResponse(copy.receive(inbound, frame).get(inbound) ?? NOTHING, 0);
    expect([answer.status, answer.value]).toEqual([Status.OK, ALL_SLOTS]);
    expect(statesOf(copy.worker).every((state) => state === SlotState.REPLICA)).toBe(true);
    expect(leader.worker.peerBits(COPY).synced).toEqual(ALL_SLOTS);
  });

  it('return their items as records that another node accepts as ITEMS', () => {
    const { leader, copy, inbound } = joined();
    leader.receive(leader.greeted(Role.CLIENT), set(2));
    let items = 0;
    for (let segment = 0; segment < SLOTS / leader.arena.slotsPerSegment; segment++) {
      const collected = leader.worker.collect(segment, 0xffff, 0, 0, 64 * 1024, false);
      expect(collected.next).toBe(0);
      items += collected.items;
      if (collected.items === 0) continue;
      const extras = Buffer.from([1, 0, 0, 0]);
      const frame = requestFrame({ opcode: Opcode.ITEMS, id: 5, extras, value: collected.bytes });
      const answer = readResponse(copy.receive(inbound, frame).get(inbound) ?? NOTHING, 0);
      expect(answer.status).toBe(Status.OK);
    }
    expect(items).toBe(1);
    expect(copy.arena.stats().items).toBe(1);
  });

  it("write their records into the caller's buffer if they fit", () => {
    const { leader } = joined();
    leader.receive(leader.greeted(Role.CLIENT), set(2));
    const collect = (segment: number, into?: Buffer) => leader.worker.collect(segment, 0xffff, 0, 0, 1024, false, into);
    const segments = Array.from({ length: SLOTS / leader.arena.slotsPerSegment }, (_, segment) => segment);
    const segment = segments.find((one) => collect(one).items > 0) as number;
    const { bytes } = collect(segment);
    const [exact, short] = [Buffer.alloc(bytes.length), Buffer.alloc(bytes.length - 1)];
    expect([collect(segment, exact).bytes, collect(segment, short).bytes]).toEqual([bytes, bytes]);
    expect([exact, short]).toEqual([bytes, Buffer.alloc(short.length)]);
    expect(() => collect(segment, 'buffer' as unknown as Buffer)).toThrow(/into must be/);
  });

  it('refuse arguments of the wrong type, and survive numbers and sets that do not fit this memory', () => {
    const { worker } = joined().leader;
    expect(() => worker.declareSynced(COPY, 'all' as unknown as Buffer)).toThrow(/argument 2 must be a Uint8Array/);
    expect(() => worker.detach(65_536)).toThrow(/argument 1 must be a whole number from 0 to 65535/);
    expect(worker.declareSynced(COPY, Buffer.alloc(5))).toEqual(Buffer.alloc(ALL_SLOTS.length));
    expect(worker.collect(SLOTS, 0, 0, 0, 1, false)).toMatchObject({ items: 0, next: 0 });
    expect(worker.digest(65_535).items).toBe(0);
  });
});
