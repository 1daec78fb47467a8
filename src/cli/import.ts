/** `henge import`: copies the keys of a running Redis into the cluster. import/run.ts says how. */

import { type Command, Option } from 'commander';
import { clusterCommand, jsonOption, parseCount, parseDuration, quietOption, valueOption } from './command.js';
import { accessOf } from './import/address.js';
import type { ImportOptions } from './import/job.js';
import { parsePrefix } from './prefixes.js';

const repeated = (one: string, all: string[] = []): string[] => [...all, one];
/** A rule begins with a prefix. An empty one is for keys that have none. */
const repeatedRule = (one: string, all?: string[]): string[] => repeated(one && parsePrefix(one), all);

export function define(command: Command): void {
  command
    .argument('<source>', 'redis://user:password@host:port, or rediss://... for TLS; any node of a Redis Cluster')
    .option('--follow', 'keep copying changes until Ctrl-C')
    .addOption(new Option('--dry-run', 'report what would be copied, and the memory that it needs').conflicts('follow'))
    .option('--match <pattern>', 'only these keys, as in KEYS; may be repeated', repeated)
    .option('--decode', "store JSON texts as objects and digits as counters, for Henge's client")
    .option('--list-conflicts <file>', 'write the names of all conflicts to this file, one JSON object a line')
    .option('--purge-conflicts', 'delete what may be stale in Henge: conflicts, and new keys that the source lacks')
    .option(
      '--session-keys <pattern>',
      "the keys that are sessions, in place of names with 'sess'; may be repeated",
      repeated,
    )
    .addOption(
      new Option(
        '--start-over',
        'copy keys again that are missing in Henge, even if that undoes deletes and logouts',
      ).conflicts('purgeConflicts'),
    )
    .option('--sessions <prefix>', "store connect-redis' sessions for henge/session; or PREFIX=NAME", repeatedRule)
    .option('--keyv <namespace>', "store @keyv/redis' entries for henge/keyv; or PREFIX=NAMESPACE", repeatedRule)
    .addOption(valueOption('--rate <keys>', 'read at most this many keys a second', parseCount))
    .option('--state <file>', 'where the import notes its keys for a later run; by default in ~/.local/state/henge')
    .addOption(valueOption('--retry-for <duration>', 'longest outage of the source or of Henge', parseDuration, '1m'))
    .option('--source-user <name>', 'user at the source; the password is read from HENGE_SOURCE_PASSWORD')
    .option('--source-password-file <file>', 'file with the password for the source')
    .option('--source-tls-ca <file>', "use TLS; authority that signed the source's certificates")
    .option('--source-tls-cert <file>', 'client certificate, for a source that requires one')
    .option('--source-tls-key <file>', 'private key of --source-tls-cert')
    .option('--source-tls-name <name>', "name in the source's certificates, if it is not the URL's host")
    .addOption(valueOption('--source-timeout <duration>', 'silence that breaks a connection', parseDuration, '10s'))
    .addOption(jsonOption())
    .addOption(quietOption());
  const run = async (source: string, options: ImportOptions): Promise<void> => {
    const access = accessOf(source, options);
    await (await import('./import/job.js')).runImport(access, options);
  };
  clusterCommand(command, run, [
    'henge import redis://10.0.0.9:6379 --dry-run # what can be copied, and how large it is',
    'henge import redis://10.0.0.9:6379 --follow --purge-conflicts # until the apps have switched',
    "henge import rediss://old.example.com --match 'user:*' --decode",
  ]);
}
