/** The hosts of a deployment, which all sides share: a delay on every link, and a certificate for TLS. */
import { Network } from '../../../rig/network/index.js';
import { makeCertificate } from '../../../rig/tls-files.js';
import type { Context } from '../../suite.js';
import { onServerCores, type Shape } from '../contenders/index.js';

export const ROUND_TRIP_MS = 1;
export const NODES_DEPLOYED = 3;
/**
 * The servers' send buffers start at the size that Linux lets them grow to, which holds the replies to all lists in
 * flight. If one fills, Redis 8.8 may repeat a TLS write with fewer bytes, and drop the client with "bad length"
 * (https://github.com/valkey-io/valkey/issues/1135).
 */
const SEND_BUFFER_BYTES = 4 * 1024 * 1024;

export async function openSite(context: Context): Promise<Pick<Shape, 'copies' | 'hosts' | 'tls' | 'cores'>> {
  const network = await Network.open({
    shaperPrefix: onServerCores(NODES_DEPLOYED),
    sendBufferBytes: SEND_BUFFER_BYTES,
  });
  context.defer(() => network[Symbol.asyncDispose]());
  const app = network.addLocalHost();
  const hosts = [];
  while (hosts.length < NODES_DEPLOYED) hosts.push(await network.addHost());
  const arrivals = [app, ...hosts].map((to) => ({ to }));
  await network.shape(arrivals, { delayMs: ROUND_TRIP_MS / 2 });
  const addresses = hosts.map(({ ip }) => ip);
  return { copies: 2, cores: NODES_DEPLOYED, hosts, tls: await makeCertificate(context, addresses) };
}
