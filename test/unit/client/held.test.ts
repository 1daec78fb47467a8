/** Calls that wait in a long outage. */
import { expect, it, vi } from 'vitest';
import { SteadyClock } from '../../../src/client/base/clock.js';
import { HengeError } from '../../../src/client/base/errors.js';
import { Call, FrameBuffer } from '../../../src/client/calls/call.js';
import { HeldCalls } from '../../../src/client/calls/held.js';
import { Pauses } from '../../../src/client/calls/pauses.js';
import { rawDraft } from '../../../src/client/calls/request.js';
import { Opcode, Status } from '../../../src/protocol/index.js';

it('makes one error for an overdue call, however long its queue goes on waiting', () => {
  const errorFor = vi.fn(() => new HengeError('NOT_READY', 'not ready'));
  const held = new HeldCalls(vi.fn(), errorFor);
  const [buffer, reject] = [new FrameBuffer(64), vi.fn()];
  buffer.bytes.fill(0);
  held.add(new Call(rawDraft(Opcode.SET, 50), 50, buffer, vi.fn(), reject), Status.NOT_READY, new Promise(() => {}));
  for (let nowMs = 0; nowMs < 1_000; nowMs += 10) held.expire({ isOverdue: (deadlineAt) => deadlineAt <= nowMs });
  expect(reject).toHaveBeenCalledOnce();
  expect(errorFor).toHaveBeenCalledOnce();
});

it('judges nodes by real time in a busy process whose timers are 5 ms late', () => {
  let nowMs = 0;
  const clock = new SteadyClock(() => nowMs);
  for (; nowMs < 1_500; nowMs += 15) clock.tick(true);
  expect(clock.now()).toBe(1_500);
});

it('wakes ten times the retries with no more timers', async () => {
  for (const length of [200, 2_000]) {
    const pauses = new Pauses();
    const all = Array.from({ length }, (_, at) => pauses.wait(1 + (at % 50), { nowMs: 0, waiting: length }));
    expect(new Set(all).size).toBe(10);
    await Promise.all(all);
  }
});
