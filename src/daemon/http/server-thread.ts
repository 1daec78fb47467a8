/**
 * The entry of the HTTP thread: puts the server together, and connects it to the main thread (port.ts).
 *
 * Every node has this thread, so it loads little at its start: the users' code only with `--users`, and the client at
 * the first request for `/v1/cache`.
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import type { ProblemLog } from '../log/log.js';
import type { HttpRefusals } from '../log/refused-connections.js';
import { Gate } from './gate.js';
import type { FromHttp, HttpBoot, NodeRequest, ToHttp } from './messages.js';
import type { Reply } from './respond.js';
import { HttpServer } from './server.js';

async function run(boot: HttpBoot, parent: MessagePort): Promise<void> {
  const tell = (message: FromHttp): void => parent.postMessage(message);
  const log: ProblemLog = {
    warn: (fields, text) => tell({ kind: 'log', level: 'warn', fields, text }),
    error: (fields, text) => tell({ kind: 'log', level: 'error', fields, text }),
  };
  const refusals: HttpRefusals = {
    handshake: (address, reason) => tell({ kind: 'handshake', address, reason }),
    certificate: (address, reason) => tell({ kind: 'certificate', address, reason }),
    dropped: (address, reason) => tell({ kind: 'dropped', address, reason }),
    descriptors: (count, limit) => tell({ kind: 'descriptors', count, limit }),
  };
  const waiting = new Map<number, (reply: Reply) => void>();
  let lastId = 0;
  const askNode = (request: NodeRequest): Promise<Reply> =>
    new Promise((resolve) => {
      waiting.set(++lastId, resolve);
      tell({ kind: 'request', id: lastId, request });
    });

  const file = boot.config.users;
  const users =
    file === undefined ? undefined : new (await import('../auth/authenticator.js')).Authenticator(file, '', log);
  const gate = new Gate(boot.config, users);
  if (users !== undefined) users.onChanged = () => gate.forget();
  const server = new HttpServer({ ...boot, gate, log, refusals, askNode });
  tell({ kind: 'listening', port: await server.listen() });

  parent.on('message', (message: ToHttp) => {
    switch (message.kind) {
      case 'started':
        return server.begin(message.own);
      case 'certificates':
        return server.renew?.(message.pems);
      case 'reply':
        waiting.get(message.id)?.(message.reply);
        return waiting.delete(message.id);
      case 'close':
        // Ends only this thread.
        return server.close().then(() => process.exit(0));
    }
  });
}

// Rethrown outside the promise, so that the main thread gets the error whatever --unhandled-rejections says.
run(workerData as HttpBoot, parentPort as MessagePort).catch((error: unknown) =>
  process.nextTick(() => {
    throw error;
  }),
);
