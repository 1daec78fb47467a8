/** Opens a shaped network with a program on a host, prints the host, and waits to be killed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { bothWays, Network } from '../../rig/network/index.js';

const network = await Network.open();
network.addLocalHost();
const host = await network.addHost();
await network.shape(bothWays(host), { delayMs: 1 });
await once(spawn('env', [...host.launcher, 'sh', '-c', 'echo; exec sleep 600'], { detached: true }).stdout, 'data');
console.log(JSON.stringify(host));
