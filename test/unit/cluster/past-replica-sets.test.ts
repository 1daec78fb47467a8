import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { absencesAfter } from '../../../src/cluster/absences.js';
import { type TopologyRecord, topologyView } from '../../../src/cluster/index.js';
import { topologyAfter } from '../../../src/cluster/tables.js';
import { Layout } from '../../../src/cluster/worker/layout.js';
import { PastReplicaSets } from '../../../src/cluster/worker/past-replica-sets.js';
import { smallTopology } from '../../support/tables.js';

function nextTopology(before: TopologyRecord, states: readonly string[], rf: number, wasWhole = false): TopologyRecord {
  const { current } = before;
  const stateOf = (name: string, at: number) => (current.gone.includes(name) ? 'gone' : states[at]);
  const named = (state: string) =>
    current.base.map(({ name }) => name).filter((name, at) => stateOf(name, at) === state);
  const epoch = {
    ...current,
    epoch: current.epoch + 1,
    away: named('away'),
    returning: named('returning'),
    gone: named('gone'),
  };
  const absences = absencesAfter(before, epoch, wasWhole);
  return { ...topologyAfter(before, epoch, rf), ...(absences && { absences }) };
}

describe('the log of absences', () => {
  it('gives the replica sets that the epochs had', () => {
    const state = fc.constantFrom('in', 'in', 'in', 'away', 'away', 'away', 'returning', 'returning', 'gone');
    const epochs = fc.array(fc.array(state, { minLength: 13, maxLength: 13 }), { minLength: 1, maxLength: 5 });
    const property = fc.property(
      fc.integer({ min: 2, max: 14 }),
      fc.integer({ min: 1, max: 5 }),
      epochs,
      (members, rf, all) => {
        const topologies = [smallTopology(members)];
        for (const states of all)
          topologies.unshift(nextTopology(topologies[0] as TopologyRecord, ['away', ...states], rf));
        const layouts = topologies.map((topology) => new Layout(topologyView(topology, rf, new Map())));
        const [{ view, slots }, past] = [layouts[0] as Layout, new PastReplicaSets()];
        for (let slot = 0; slot < Math.min(slots, 16); slot++) {
          const found = Array.from(past.of(view, slot, view.epoch), ({ voters }) => voters.toSorted());
          expect(found).toEqual(layouts.map((layout) => layout.votersIn(slot).sort()));
        }
      },
    );
    fc.assert(property, { numRuns: 40 });
  });

  it('begins anew when the cluster was whole, and is bounded otherwise', () => {
    let topology = smallTopology(3);
    for (let at = 0; at < 600; at++) topology = nextTopology(topology, [at % 2 === 0 ? 'away' : 'in'], 2);
    expect(topology.absences).toMatchObject({ since: 601 - 512, changes: { length: 512 } });
    expect(nextTopology(topology, ['away'], 2, true).absences).toEqual({
      since: 601,
      changes: [{ epoch: 602, number: 1, was: 'in' }],
    });
  });
});
