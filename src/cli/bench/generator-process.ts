/** A process of --processes. All that it knows comes by IPC, passwords too, and it ends when its parent does. */
import { type Generator, type Loop, type Setup, withGenerator } from './generator.js';

/** The setup comes first. Every order but `stop` gets one reply. */
export type Order = Setup | 'fill' | Loop | 'written' | 'stop';
export type Reply = { readonly value: unknown } | { readonly message: string; readonly code: unknown };

const stopping = new AbortController();
let generator: Generator | undefined;

// A parent that is gone also disconnects, so a failed send needs no handling.
const send = (reply: Reply) => process.send?.(reply, () => undefined);
const succeed = (value: unknown) => send({ value });
const fail = ({ message, code }: Error & { code?: unknown }) => send({ message, code });

function serve(opened: Generator): Promise<never> {
  generator = opened;
  succeed(opened.requests);
  return new Promise(() => undefined);
}

process.on('disconnect', () => process.exit());
// A service manager signals all processes at once, and the parent still wants the result.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => undefined);
process.on('message', (order: Order) => {
  if (order === 'stop') stopping.abort();
  else if (order === 'fill') generator?.fill().then(succeed, fail);
  else if (order === 'written') generator?.written().then(succeed, fail);
  else if ('job' in order) withGenerator(order, stopping.signal, serve).catch(fail);
  else generator?.run(order).then(succeed, fail);
});
