/**
 * The folder that `henge init` writes. Changes are collected first and written at the end, so a refused run writes
 * nothing. The checksum of each derived file is remembered: a file that differs from it was edited, and stays.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeFolder, replaceFile } from '../../system/files.js';
import { Failure } from '../command.js';

export const Mode = { PRIVATE: 0o600, PUBLIC: 0o644, PROGRAM: 0o755 } as const;

export class Folder {
  readonly checksums: Record<string, string>;
  /** Edited files that differ from what would be written. */
  readonly edited: string[] = [];
  /** In the order of writing. Without content, the file is deleted. */
  readonly #pending = new Map<string, { readonly content?: string; readonly mode?: number }>();

  constructor(
    readonly path: string,
    checksums: Readonly<Record<string, string>> = {},
  ) {
    this.checksums = { ...checksums };
  }

  get changed(): readonly string[] {
    return [...this.#pending.keys()];
  }

  pathOf(name: string): string {
    return join(this.path, name);
  }

  /** The content that the file will have after `write`. */
  read(name: string): string | undefined {
    if (this.#pending.has(name)) return this.#pending.get(name)?.content;
    return existsSync(this.pathOf(name)) ? readFileSync(this.pathOf(name), 'utf8') : undefined;
  }

  /** Reads a file that the running cluster depends on, so that a new one cannot take its place. @throws Failure */
  require(name: string): string {
    const content = this.read(name);
    if (content !== undefined) return content;
    throw new Failure(`${this.pathOf(name)} is missing. Put it back: a new one would not fit the cluster.`);
  }

  put(name: string, content: string, mode: number): void {
    if (this.read(name) !== content) this.#pending.set(name, { content, mode });
  }

  /** Brings a file up to date, unless it was edited. Without `content` the file is not wanted. */
  derive(name: string, content: string | undefined, mode: number): void {
    const present = this.read(name);
    if (present !== undefined && present !== content && checksumOf(present) !== this.checksums[name]) {
      this.edited.push(name);
      return;
    }
    if (content !== undefined) this.checksums[name] = checksumOf(content);
    if (present !== content) this.#pending.set(name, content === undefined ? {} : { content, mode });
  }

  /** If a write fails, the new files are deleted again, so that the next run does not find half of a cluster. */
  write(): void {
    const fresh = this.changed.map((name) => this.pathOf(name)).filter((path) => !existsSync(path));
    try {
      for (const [name, { content, mode }] of this.#pending) {
        makeFolder(dirname(this.pathOf(name)));
        if (content === undefined) rmSync(this.pathOf(name));
        else replaceFile(this.pathOf(name), content, mode);
      }
    } catch (error) {
      for (const path of fresh.filter((each) => existsSync(each))) rmSync(path);
      throw error;
    }
  }
}

const checksumOf = (content: string): string => createHash('sha256').update(content).digest('base64url');
