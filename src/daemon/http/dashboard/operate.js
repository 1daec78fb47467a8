/** The buttons for operators: pause, resume, cancel, the rate, demote and drain. Only admins see them. */

import { printableLine } from '../../../formats/printable.js';
import { $ } from './write.js';

const MIB = 1024 ** 2;

let isPaused = false;
/** The member whose node is shown; undefined: all are. */
let member;
/** The rate that the field was filled with. What somebody types stays while the field has the focus. */
let rateShown;

export function drawOperate({ roles, rebalance }, node) {
  $('operate').hidden = !roles.includes('admin');
  ({ isPaused } = rebalance);
  member = node;
  $('pause').textContent = isPaused ? 'Resume moves of data' : 'Pause moves of data';
  $('cancel').hidden = rebalance.state === 'idle' || rebalance.isCancelled || rebalance.isDemotion;
  $('demote').hidden = node === undefined;
  if (node !== undefined) $('demote').textContent = `${isDemoted(node) ? 'Promote' : 'Demote'} ${node.name}`;
  $('drain').hidden = node === undefined;
  if (node !== undefined) $('drain').textContent = isLeaving(node) ? `Keep ${node.name}` : `Drain ${node.name}`;
  const { bytesPerSecond } = rebalance;
  if (bytesPerSecond === rateShown || document.activeElement === $('rate')) return;
  $('rate').value = bytesPerSecond === null ? '' : bytesPerSecond / MIB;
  rateShown = bytesPerSecond;
}

const isLeaving = ({ state }) => state === 'drain';
/** A request that still waits counts too, so that it can be withdrawn. */
const isDemoted = (node) =>
  node.isDemoted || node.stats?.slowness?.nodes.some(({ name, isManual }) => name === node.name && isManual);

$('pause').onclick = () => command(`rebalance/${isPaused ? 'resume' : 'pause'}`);
$('cancel').onclick = () => command('rebalance/cancel');
$('operate').querySelector('form').onsubmit = (event) => {
  event.preventDefault();
  const { value } = $('rate');
  void command(`rebalance/rate?bytes-per-second=${value === '' ? 'default' : value * MIB}`);
};
$('demote').onclick = () =>
  command(`members/${encodeURIComponent(member.name)}/${isDemoted(member) ? 'promote' : 'demote'}`);
$('drain').onclick = async () => {
  const { name } = member;
  if (isLeaving(member)) return command(`members/${encodeURIComponent(name)}/keep`);
  const plan = await command(`members/${encodeURIComponent(name)}/drain/plan`);
  if (plan === undefined) return undefined;
  const warnings = plan.warnings.map(({ text }) => `Warning: ${text}.\n\n`).join('');
  const isMeant = confirm(`${warnings}${name} gives its data to the other nodes, and ends. Drain it?`);
  return isMeant && command(`members/${encodeURIComponent(name)}/drain`);
};

/** The header proves that the request comes from this page: browsers do not let other origins send it. */
async function command(path) {
  $('outcome').textContent = '';
  try {
    const response = await fetch(`/v1/${path}`, { method: 'POST', headers: { 'x-henge-operator': 'dashboard' } });
    const body = await response.json();
    if (response.ok) return body;
    $('outcome').textContent = printableLine(body.error);
  } catch {
    $('outcome').textContent = 'The node did not answer. The command may have been done.';
  }
  return undefined;
}
