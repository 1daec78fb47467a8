/**
 * Two memories of one cluster, joined by a link whose bytes the test carries, to test the addon's interface for
 * replication. The native code behind it is tested in native/test/replicate_test.cc.
 */
import { afterEach, describe, expect, it } from 'vitest';
import {
  Opcode,
  Role,
  readRequest,
  readResponse,
  requestFrame,
  responseFrame,
  SLOTS,
  Status,
} from '../../../src/protocol/index.js';
import { SlotState } from '../../../src/store/index.js';
import { COPY, closeNodes, joined, LEADER } from '../../support/linked-nodes.js';
import { statesOf } from '../../support/slot-words.js';

const QUORUM = 1;
const LOST = 0xff;
const ALL_SLOTS = Buffer.alloc(SLOTS / 8, 0xff);

const NOTHING = Buffer.alloc(0);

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

afterEach(closeNodes);

describe('a link', () => {
  it("carries a write to the replica, and its acknowledgement leads to the client's response", () => {
    const { leader, copy, link, inbound } = joined();
    const client = leader.greeted(Role.CLIENT);
    const sent = leader.receive(client, set(2, QUORUM));
    expect([...sent.keys()]).toEqual([link]);
    const requests = sent.get(link) ?? NOTHING;
    expect(readRequest(requests, 0)).toMatchObject({ opcode: Opcode.REPLICATE, key: Buffer.from('city:3') });
    const acknowledgement = copy.receive(inbound, requests).get(inbound) ?? NOTHING;
    expect(copy.arena.stats().items).toBe(1);
    const responses = leader.receive(link, acknowledgement);
    expect(readResponse(responses.get(client) ?? NOTHING, 0)).toMatchObject({ id: 2, status: Status.OK });
  });

  it('refuses a frame above the own limit if its response could grow with it', () => {
    const { copy, inbound } = joined();
    const responses = copy.receive(inbound, requestFrame({ opcode: Opcode.USED, id: 2, value: Buffer.alloc(2 ** 20) }));
    const response = readResponse(responses.get(inbound) ?? NOTHING, 0);
    expect(response).toMatchObject({ status: Status.PROTOCOL_ERROR });
    expect(response?.value.toString()).toMatch(/^Only a frame with items/);
  });

  it("carries frames between the JavaScript of two nodes, with the sender's number, and their responses", () => {
    const { leader, copy, link, inbound } = joined();
    const id = leader.worker.request(link, probe());
    copy.receive(inbound, leader.delivered().get(link) ?? NOTHING);
    expect(copy.worker.takeNews()?.frames).toMatchObject([
      { connection: inbound, nodeNumber: LEADER, requestId: id, opcode: Opcode.PROBE },
    ]);
    leader.receive(link, responseFrame({ id, status: Status.OK, value: Buffer.from('{}') }));
    expect(leader.worker.takeResponses()).toEqual([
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
    expect(leader.worker.takeResponses()).toMatchObject([{ requestId: id, status: LOST }]);
    expect(leader.delivered().size).toBe(0);
    expect(leader.worker.peerBits(COPY).missed.some((byte) => byte !== 0)).toBe(true);
  });

  it('is closed if the other end breaks the protocol, and takes no more requests', () => {
    const { leader, link } = joined();
    const id = leader.worker.request(link, probe());
    const sent = leader.receive(link, responseFrame({ status: Status.OK, id: 99 }));
    expect([...sent.keys()]).toEqual([link]);
    expect(leader.worker.takeNews()?.ended).toMatchObject([{ connection: link, isLink: true }]);
    expect(leader.worker.takeResponses()).toMatchObject([{ requestId: id, status: LOST }]);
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
    expect(worker.linkUp(worker.connect(true), COPY)).toBe(false);
    expect(() => worker.linkUp(worker.connect(true), 65_536)).toThrow(/argument 2 must be .* 0 to 65535/);
    expect(worker.request(worker.connect(true), probe())).toBe(0);
    expect(() => worker.request(link, Buffer.alloc(3))).toThrow(RangeError);
    expect(() => worker.greet(worker.connect(false), Role.PEER, 70_000, NOTHING)).toThrow(/nodeNumber/);
    for (let count = 0; count < 1024; count++) expect(worker.request(link, probe())).not.toBe(0);
    expect(worker.request(link, probe())).toBe(0);
  });
});

describe('slots', () => {
  it('are unsynced if they are in both sets and were not declared in sync', () => {
    const { worker } = joined().leader;
    const everyByte = (bits: number): Buffer => Buffer.alloc(ALL_SLOTS.length, bits);
    worker.declareSynced(COPY, everyByte(0b0001));
    expect(worker.unsyncedSlots(COPY, everyByte(0b0111), everyByte(0b1011))).toEqual(everyByte(0b0010));
    expect(worker.unsyncedSlots(COPY, ALL_SLOTS, everyByte(0b0001))).toBeUndefined();
    expect(worker.unsyncedSlots(COPY, ALL_SLOTS, Buffer.alloc(1, 0xff))).toEqual(everyByte(0).fill(0xfe, 0, 1));
    const tooLong = Buffer.alloc(SLOTS, 0xff);
    expect(worker.unsyncedSlots(COPY + 100, tooLong, tooLong)).toEqual(ALL_SLOTS);
  });

  it('are unsynced if they were declared in sync and have missed writes since, held or not', () => {
    const { worker } = joined().leader;
    const declared = worker.declareSynced(COPY, Buffer.alloc(ALL_SLOTS.length, 0b0001));
    worker.failCatchUp(COPY, ALL_SLOTS, 0);
    expect(worker.unsyncedSlots(COPY, ALL_SLOTS, NOTHING)).toEqual(declared);
  });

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
    const response = readResponse(copy.receive(inbound, frame).get(inbound) ?? NOTHING, 0);
    expect([response.status, response.value]).toEqual([Status.OK, ALL_SLOTS]);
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
      const response = readResponse(copy.receive(inbound, frame).get(inbound) ?? NOTHING, 0);
      expect(response.status).toBe(Status.OK);
    }
    expect(items).toBe(1);
    expect(copy.arena.stats().items).toBe(1);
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
