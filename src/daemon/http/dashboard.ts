/** Serves the files of the dashboard, which run in the browser (dashboard/). They are read once. */
import { readdirSync, readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { extname } from 'node:path';
import { respond } from './respond.js';

const FOLDER = new URL('./dashboard/', import.meta.url);
const TYPES: Readonly<Record<string, string>> = { '.html': 'text/html', '.css': 'text/css', '.js': 'text/javascript' };
/**
 * The browser runs only these files, and sends requests only to this node. No other page may frame the dashboard, since
 * that page could then lead an operator to press a button unawares.
 */
const POLICY = [
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:",
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
].join('; ');

export function readDashboard(): Record<string, (response: ServerResponse) => void> {
  const pages = readdirSync(FOLDER).map((name) => {
    const body = readFileSync(new URL(name, FOLDER));
    const show = (response: ServerResponse): void => {
      response.setHeader('content-security-policy', POLICY);
      respond(response, { status: 200, type: `${TYPES[extname(name)]}; charset=utf-8`, body });
    };
    return [name === 'index.html' ? '/' : `/${name}`, show] as const;
  });
  return Object.fromEntries(pages);
}
