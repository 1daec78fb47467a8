/** Follows each drain from its request to its end. A drained member only vanishes from the cluster's view. */

interface View {
  readonly nodes: readonly { readonly name: string; readonly state: string }[];
  readonly lost: readonly { readonly name: string }[];
}

const TEXTS = {
  asked: 'will begin when the cluster is ready for it',
  running: 'is under way',
  ended: 'has ended: the node has left the cluster',
  lost: 'has failed: the node was lost before it had given away its data',
  kept: 'is called off',
};
type Stage = keyof typeof TEXTS;

/** By the member's name. */
const drains = new Map<string, Stage>();

/** Notes a command that the node has accepted. The view shows it only later. */
export const noteDrain = (name: string, stage: 'asked' | 'kept'): void => void drains.set(name, stage);

export const isDrained = (name: string): boolean => ['asked', 'running'].includes(drains.get(name) ?? '');

export function followDrains({ nodes, lost }: View): void {
  for (const { name, state } of nodes) {
    const stage = drains.get(name);
    if (state === 'drain') drains.set(name, 'running');
    else if (state === 'in' && stage === 'running') drains.set(name, 'kept');
    else if (stage === 'ended' || stage === 'lost') drains.delete(name);
  }
  for (const name of drains.keys()) {
    if (!isDrained(name) || nodes.some((node) => node.name === name)) continue;
    drains.set(name, lost.some((node) => node.name === name) ? 'lost' : 'ended');
  }
}

export function drainLines(isPaused: boolean): string[] {
  const textOf = (name: string, stage: Stage) => (isPaused && isDrained(name) ? 'is paused' : TEXTS[stage]);
  return [...drains].map(([name, stage]) => `The drain of ${name} ${textOf(name, stage)}.`);
}
