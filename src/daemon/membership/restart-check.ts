/**
 * Finds the files with which this node could not return after a restart. A running node keeps its last good users,
 * secret and certificates, so such a fault would otherwise show only when the node is down.
 */
import { stat } from 'node:fs/promises';
import type { Registry } from '../../cluster/index.js';
import type { FileFacts } from '../../status/health.js';
import { haveChanged, stampOf } from '../../system/text-files.js';
import type { Certificates } from '../auth/certificates.js';
import { secretsInFile } from '../auth/secret.js';
import { readUsers, usersFingerprint } from '../auth/users-file.js';
import { type Config, ConfigError } from '../config/config.js';
import { DraftRecords } from '../registry/migrations/dry-run.js';
import { admitSecrets } from './cluster-secret.js';

interface Parts {
  readonly config: Config;
  readonly registry: Registry;
  readonly certificates: Certificates | undefined;
  /** The secrets that the node started with. */
  readonly running: readonly string[];
}

export class RestartCheck {
  readonly facts: FileFacts = {};
  #usersStamp: string | undefined;
  #looking: Promise<void> | undefined;

  constructor(private readonly parts: Parts) {
    if (parts.config.users !== undefined) this.#judgeUsers(parts.config.users);
  }

  /** Never rejects. While a disk hangs, one look waits for it in another thread. */
  look(): Promise<void> {
    this.#looking ??= this.#lookAtFiles().then(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  /** Looks first, since a script may have copied the files a moment ago. */
  async obstacle(hasPeers: boolean): Promise<string | undefined> {
    await this.#looking;
    await this.look();
    const { whyNotRenewed, whyInvalid, whyUnfit } = this.parts.certificates?.state ?? {};
    const whyPeersRefuse = hasPeers ? (whyInvalid ?? whyUnfit) : undefined;
    return this.facts.whyUsersRefused ?? this.facts.whySecretRefused ?? whyNotRenewed ?? whyPeersRefuse;
  }

  async #lookAtFiles(): Promise<void> {
    const { certificates, config } = this.parts;
    await certificates?.look();
    if (config.users !== undefined && (await haveChanged([config.users], this.#usersStamp)))
      this.#judgeUsers(config.users);
    this.facts.whySecretRefused = await this.#judgeSecret();
  }

  #judgeUsers(users: string): void {
    this.#usersStamp = stampOf(users);
    try {
      this.facts.usersFingerprint = usersFingerprint(readUsers(users));
      this.facts.whyUsersRefused = undefined;
    } catch (error) {
      const { code } = (error as Error).cause as NodeJS.ErrnoException;
      // An error of the system may pass while the file stays the same.
      if (code !== undefined) this.#usersStamp = undefined;
      // A parser's message may quote the file, and /readyz needs no password.
      this.facts.whyUsersRefused = `the users file ${users} cannot be used (${code ?? 'henge user list says why'})`;
    }
  }

  async #judgeSecret(): Promise<string | undefined> {
    const { config, registry, running } = this.parts;
    if (config.secretFile === undefined || (await isPipe(config.secretFile))) return undefined;
    try {
      const secrets = await secretsInFile(config.secretFile);
      if (running.every((secret) => secrets.includes(secret))) return undefined;
      await admitSecrets(new DraftRecords(registry.location, registry), secrets, config.name);
      return undefined;
    } catch (error) {
      // A registry that fails has a finding of its own.
      return error instanceof ConfigError ? error.message : undefined;
    }
  }
}

/** Reading a pipe again could wait for ever. */
async function isPipe(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isFIFO();
  } catch {
    return false;
  }
}
