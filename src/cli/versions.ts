/** Says which versions the nodes of a cluster run. Two commits of one version count as different. */
import { versionText } from '../formats/wording.js';
import type { NodeReport } from './report.js';

type Node = Pick<NodeReport, 'name' | 'isAnswering' | 'version' | 'commit'>;

/** Undefined if no node responds. */
export function versionsOf(nodes: readonly Node[]): { readonly isMixed: boolean; readonly text: string } | undefined {
  const responding = nodes.filter(({ isAnswering }) => isAnswering);
  const versions = [...new Set(responding.map(versionText))];
  if (versions.length === 0) return undefined;
  if (versions.length === 1) {
    const subject = responding.length === nodes.length ? 'all nodes' : 'the nodes that answer';
    return { isMixed: false, text: `${subject} run version ${versions[0]}` };
  }
  const groups = versions.map((version) => {
    const names = responding.filter((node) => versionText(node) === version).map(({ name }) => name);
    return `${version} on ${names.join(', ')}`;
  });
  return { isMixed: true, text: `the nodes run different versions: ${groups.join('; ')}` };
}
