/** The buttons for operators: pause, resume, cancel, the rate, demote and drain. Only admins see them. */

import { ask } from './ask.ts';
import { drainLines, isDrained, noteDrain } from './drains.ts';
import { $, fill, fillList, sentence } from './write.ts';

const MIB = 1024 ** 2;

let isPaused = false;
/** The member whose node is shown; undefined: all are. */
let member;
/** The rate that the field was filled with. What somebody types stays while the field has the focus. */
let rateShown;
/** A command is in flight. Further clicks do nothing, so that a double click is one command. */
let isBusy = false;

export function drawOperate({ roles, rebalance }, node) {
  $('operate').hidden = !roles.includes('admin');
  ({ isPaused } = rebalance);
  member = node;
  fill('pause', isPaused ? 'Resume moves of data' : 'Pause moves of data');
  $('cancel').hidden = rebalance.state === 'idle' || rebalance.isCancelled || rebalance.isDemotion;
  $('demote').hidden = node === undefined;
  if (node !== undefined) fill('demote', `${isDemoted(node) ? 'Promote' : 'Demote'} ${node.name}`);
  $('drain').hidden = node === undefined;
  drawDrains();
  const { bytesPerSecond } = rebalance;
  if (bytesPerSecond === rateShown || document.activeElement === $('rate')) return;
  $('rate').value = bytesPerSecond === null ? '' : bytesPerSecond / MIB;
  rateShown = bytesPerSecond;
}

function drawDrains() {
  if (member !== undefined) fill('drain', `${isDrained(member.name) ? 'Keep' : 'Drain'} ${member.name}`);
  for (const id of ['drains', 'drains-ordered']) fillList(id, drainLines(isPaused));
}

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
$('drain').onclick = async ({ detail: clicks }) => {
  // The second click of a double click would find the button's opposite meaning.
  if (clicks > 1) return;
  const { name } = member;
  const path = `members/${encodeURIComponent(name)}`;
  if (isDrained(name)) {
    if (await command(`${path}/keep`)) noteDrain(name, 'kept');
  } else if ((await isDrainMeant(name, path)) && (await command(`${path}/drain`))) noteDrain(name, 'asked');
  drawDrains();
};

async function isDrainMeant(name, path) {
  const plan = await command(`${path}/drain/plan`);
  if (plan === undefined) return false;
  const warnings = plan.warnings.map(({ text }) => `Warning: ${text}.\n\n`).join('');
  return confirm(`${warnings}${name} gives its data to the other nodes, and ends. Drain it?`);
}

/** Resolves to the response, or to undefined if the command was not done. */
async function command(path) {
  if (isBusy) return undefined;
  setBusy(true);
  fill('outcome');
  try {
    // The header proves that the request comes from this page: browsers do not let other origins send it.
    return await ask(`/v1/${path}`, { method: 'POST', headers: { 'x-henge-operator': 'dashboard' } });
  } catch ({ status, message }) {
    const silence = 'The node did not answer. The command may have been done.';
    fill('outcome', status === undefined ? silence : sentence(`The command was refused: ${message}`));
    return undefined;
  } finally {
    setBusy(false);
  }
}

function setBusy(is) {
  isBusy = is;
  $('operate').ariaBusy = String(is);
}
