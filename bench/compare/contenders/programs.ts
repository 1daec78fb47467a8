/** Finds the server programs: the newest of each product on PATH and in node_modules/.cache. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { MAIN, ROOT } from '../../paths.js';
import { hengeVersion } from '../../report/report.js';

export const PEERS = ['redis', 'valkey', 'memcached'] as const;
export type Peer = (typeof PEERS)[number];
export type Product = 'henge' | Peer;

export interface Program {
  /** The product's name, except for Henge's twin. */
  readonly id: string;
  readonly product: Product;
  /** For readers, such as `Redis 8.8.0`. */
  readonly name: string;
  readonly version: string;
  /** Path of the server. */
  readonly server: string;
  /** Path of the command line client of Redis or Valkey. */
  readonly cli?: string;
}

export const HENGE: Program = { id: 'henge', product: 'henge', name: 'Henge', version: hengeVersion(), server: MAIN };

/** Henge as its own peer, to check the method. */
export const TWIN: Program = { ...HENGE, id: 'twin', name: 'Henge again' };

const conda = (name: Peer) => `micromamba create -y -p node_modules/.cache/${name} -c conda-forge ${name}-server`;

/** The command that installs each peer. */
export const INSTALL: Readonly<Record<Peer, string>> = {
  redis: conda('redis'),
  valkey: conda('valkey'),
  memcached: 'apt-get install memcached',
};

/** `told` must match the program's version line: Valkey also installs itself under the name redis-server. */
const COMMANDS: Readonly<Record<Peer, { name: string; server: string; cli?: string; told: RegExp }>> = {
  redis: { name: 'Redis', server: 'redis-server', cli: 'redis-cli', told: /^Redis server v=([\d.]+)/ },
  valkey: { name: 'Valkey', server: 'valkey-server', cli: 'valkey-cli', told: /^(?:Valkey s|S)erver v=([\d.]+)/ },
  memcached: { name: 'memcached', server: 'memcached', told: /^memcached ([\d.]+)/ },
};

/** The newest program of a peer in these folders; undefined if there is none. */
export function findProgram(product: Peer, folders = foldersOf(product)): Program | undefined {
  const { name, server, cli, told } = COMMANDS[product];
  const found = folders.flatMap((folder): Program[] => {
    const path = join(folder, server);
    if (!existsSync(path) || (cli !== undefined && !existsSync(join(folder, cli)))) return [];
    const version = told.exec(spawnSync(path, ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1];
    if (version === undefined) return [];
    const program = { id: product, product, name: `${name} ${version}`, version, server: path };
    return [cli === undefined ? program : { ...program, cli: join(folder, cli) }];
  });
  return found.sort((a, b) => b.version.localeCompare(a.version, 'en', { numeric: true }))[0];
}

function foldersOf(product: Peer): readonly string[] {
  const cached = [product, 'debian'].map((name) => join(ROOT, 'node_modules/.cache', name, 'bin'));
  return [...(process.env.PATH ?? '').split(delimiter).filter((folder) => folder !== ''), ...cached];
}
