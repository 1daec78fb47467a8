/** Tests a TCP port by opening a connection, on which nothing is sent. */
import { once } from 'node:events';
import { connect } from 'node:net';

/** False if the connection is refused or does not open in time, and without a target. */
export async function isListening(
  target: { readonly host: string; readonly port: number } | undefined,
  timeoutMs: number,
): Promise<boolean> {
  if (target === undefined) return false;
  const socket = connect(target);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(timeoutMs) });
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
