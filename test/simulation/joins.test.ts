/** A join that meets a dead member or a narrow link. */
import { expect, it } from 'vitest';
import { checkLinks } from './check/links.js';
import { KEYS, Story } from './story.js';
import type { SimNode } from './world/node.js';

it('leaves no lag if a member dies after the first hand-overs', async () => {
  using story = await Story.begin();
  const { world } = story;
  const victim = world.nodes[1] as SimNode;
  world.moves.onPhase(({ phase }) => {
    if (phase === 'given') world.schedule.after(5, () => victim.crash(true));
  });
  world.membership.enlist(world.addNode('z0', 1));
  await story.wait(15_000);
  expect(world.view.isSuspended).toBe(true);
  expect(checkLinks(world)).toEqual([]);
});

it('shows its hand-overs to the checks if the network splits their frames', async () => {
  using story = await Story.begin();
  const { world } = story;
  const joiner = world.addNode('z0', 1);
  world.network.gate(joiner.name, 'in').partBytes = 7;
  const led = new Set<number>();
  world.moves.onLeader((name, slots) => {
    if (name === joiner.name) for (const slot of slots) led.add(slot);
  });
  world.membership.enlist(joiner);
  await story.wait(5_000);
  const slots = [...KEYS.keys()].filter((slot) => story.copiesOf(slot)[0] === joiner);
  expect(slots).not.toEqual([]);
  expect(led).toEqual(new Set(slots));
});
