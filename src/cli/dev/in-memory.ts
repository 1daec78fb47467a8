/** `henge dev` on any system: one in-memory node in this process. */
import { once } from 'node:events';
import type { Command } from 'commander';
import { MEMORY_BYTES_MIN } from '../../dev-node/budget.js';
import { DevServer } from '../../dev-node/server.js';
import { parseSize, sizeAdvice } from '../../formats/units.js';
import { Failure, Interruption, print, UsageError } from '../command.js';
import { bytes, table } from '../terminal.js';
import type { DevOptions } from './options.js';

const USED_OPTIONS = ['basePort', 'memory', 'inMemory'];

export async function runInMemory(options: DevOptions, command: Command): Promise<void> {
  const { basePort: port, insecure, inMemory, nodes } = options;
  // These are no errors, because a team's script has to start on all of its systems.
  const unused = command.options
    .filter((option) => !USED_OPTIONS.includes(option.attributeName()))
    .filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli')
    .map(({ long }) => long);
  if (insecure) throw new UsageError('The in-memory node listens on 127.0.0.1 only; leave out --insecure.');
  if (inMemory && nodes > 1 && unused.includes('--nodes'))
    throw new UsageError('--in-memory runs one node; leave out --nodes.');

  await using server = new DevServer({ port, memoryBytes: memoryBytesOf(options.memory) });
  await server.listen().catch(({ code }: NodeJS.ErrnoException) => {
    const problem = code === 'EADDRINUSE' ? 'is in use' : `cannot be used (${code})`;
    throw new Failure(`${server.address} ${problem}; choose another port with --base-port.`);
  });
  using interruption = new Interruption();
  const columns = [{ title: 'node' }, { title: 'data' }, { title: 'memory' }];
  for (const line of table(columns, [[server.name, server.address, bytes(server.memoryBytes)]])) print(line);
  print('\nThis in-memory node is for development. It has no replicas, no Redis port and no dashboard.');
  print("It also lacks TLS, users and operators' commands.");
  if (unused.length > 0) print(`These options have no effect on it: ${unused.join(', ')}.`);
  print('\nCtrl-C stops the node, and drops its data.');
  await once(interruption.signal, 'abort');
}

function memoryBytesOf(text: string): number {
  const [size = 0, advice] = [parseSize(text), sizeAdvice(text)];
  if (advice !== undefined) throw new UsageError(`In --memory ${text} ${advice}.`);
  if (size >= MEMORY_BYTES_MIN) return size;
  throw new UsageError(`--memory must be a size of at least ${bytes(MEMORY_BYTES_MIN)}, such as 256mb, not '${text}'.`);
}
