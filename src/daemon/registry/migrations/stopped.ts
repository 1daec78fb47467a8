/**
 * Makes sure that no node of a cluster runs. Leases alone do not show that: a node that is cut off from the registry
 * serves without one, and so do the workers of a dead daemon. So the members' data ports are tried too.
 */
import { LAPSE_SLACK_MS, MemberRecord } from '../../../cluster/index.js';
import { parseHostPort } from '../../../formats/addresses.js';
import { isListening } from '../../../system/ports.js';
import { until } from '../../../system/until.js';
import { ConfigError } from '../../config/config.js';
import type { Records } from './dry-run.js';

const POLL_MS = 200;
/** A machine that is switched off never responds. */
const CONNECT_MS_MAX = 1_000;
/** For members of releases that do not record theirs. */
const LEASE_TTL_MS = 3_000;

export async function membersIn(registry: Records): Promise<MemberRecord[]> {
  const members = (await registry.list('members/')).flatMap(({ value }) => MemberRecord.safeParse(value).data ?? []);
  return members.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Waits for as long as the lease of a killed node can last. @throws ConfigError */
export async function refuseRunningNodes(
  registry: Records,
  { ignoresPorts }: { readonly ignoresPorts?: boolean | undefined },
): Promise<void> {
  const members = (await membersIn(registry)).filter(({ wanted }) => wanted !== 'gone');
  const isOpen = ({ address }: MemberRecord) => isListening(parseHostPort(address), CONNECT_MS_MAX);
  const responses = ignoresPorts ? [] : await Promise.all(members.map(isOpen));
  const listening = members.filter((_, at) => responses[at]);
  let names: string[] = [];
  const areStopped = async (): Promise<boolean> => {
    names = (await registry.list('alive/')).map(({ key }) => key.slice('alive/'.length)).sort();
    return names.length === 0;
  };
  const ttlMs = Math.max(LEASE_TTL_MS, ...members.map(({ leaseTtl = 0 }) => leaseTtl));
  if (!(await (listening.length > 0 ? areStopped() : until(areStopped, POLL_MS, ttlMs + 2 * LAPSE_SLACK_MS)))) {
    const fleeting = members.filter(({ name, hasArena }) => names.includes(name) && !hasArena).map(({ name }) => name);
    const advice = `; a node without --arena loses its items when it stops: first give one to ${fleeting.join(', ')}`;
    throw new ConfigError(
      `nodes still run in ${registry.location} (${names.join(', ')}): stop all of them before the move` +
        (fleeting.length > 0 ? advice : ''),
    );
  }
  if (listening.length === 0) return;
  const places = listening.map(({ name, address }) => `${name} at ${address}`).join(', ');
  throw new ConfigError(
    `members of the cluster in ${registry.location} have no lease, but their ports are open (${places}): ` +
      'stop them, or add --ignore-ports if other programs listen there',
  );
}
