/** The top of the page: the verdict, the findings behind it, and the progress of a change. */
import {
  copiesText,
  copyCount,
  droppedLines,
  figuresOf,
  fractionDone,
  isAlarming,
  limitOf,
  limitText,
  nodeCount,
  whatChanges,
} from '../../../formats/wording.js';
import { verdictOf } from '../../../status/verdict.js';
import type { Load, View } from './view.js';
import { $, fill, fillList } from './write.js';

export function drawHeader(view: View, load: Load): void {
  const { epoch, nodes, rf, copiesMin, underReplicatedSlots, findings, rebalance, servedBy } = view;
  const { level, text } = verdictOf(view);
  fill('verdict', text);
  $('verdict').className = level;
  const coordinator = nodes.find(({ stats }) => stats?.isCoordinator);
  const copies =
    underReplicatedSlots > 0 ? `as few as ${copiesText(copiesMin, rf)}` : `${copyCount(copiesMin)} of each item`;
  const facts = [`epoch ${epoch}`, nodeCount(nodes.length), copies];
  fill('summary', [...facts, `${coordinator?.name ?? 'nobody'} coordinates`, `page from ${servedBy}`].join(' · '));
  const textOf = ({ text, cause, remedy }: View['findings'][number]): string =>
    text + (cause ? `; ${cause}` : '') + (remedy ? `. ${remedy}` : '');
  fillList('trouble', findings.filter(isAlarming).map(textOf));
  const others = findings.filter((finding) => !isAlarming(finding)).map(textOf);
  const warnings = [...others, ...droppedLines(rebalance), ...(load?.limit ? [limitText(load.limit)] : [])];
  fillList('warnings', warnings);
}

export function drawMoving(status: View['rebalance']): void {
  const { isPaused, isCancelled, bytesPerSecond, blocker } = status;
  const isMoving = status.state !== 'idle';
  $('moving').hidden = !isMoving && !isPaused && !blocker;
  $('moving').className = isPaused || isCancelled || blocker ? 'held' : '';
  const idle = isPaused ? 'Nothing moves, and nothing will while it is paused' : 'A change waits';
  fill('change', isMoving ? whatChanges(status) : idle);
  $('done').hidden = !isMoving;
  ($('done') as HTMLProgressElement).value = fractionDone(status);
  const limit = bytesPerSecond === null ? '' : `, ${limitOf(bytesPerSecond)}`;
  fill('progress', isMoving ? figuresOf(status) + limit : (blocker?.text ?? ''));
}
