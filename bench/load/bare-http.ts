/**
 * A node:http server that responds to every request with the same 100 bytes. Runs in its own process:
 * `node bare-http.js PORT`.
 */
import { createServer } from 'node:http';

const BODY = Buffer.alloc(100, 'v');

createServer((_request, response) => {
  response.writeHead(200, { 'content-type': 'application/octet-stream', 'content-length': BODY.length });
  response.end(BODY);
}).listen(Number(process.argv[2]), '127.0.0.1');
process.on('SIGTERM', () => process.exit(0));
