/**
 * Runs a node in this process, from the configuration to the exit status. What each signal does is in
 * docs/operating/runbooks.md, "Shutdown and restart".
 *
 * If a parent process opened an IPC channel (`henge dev`, tests), the node reports over it when it is ready, and drains
 * when the parent ends.
 */
import { reasonOf } from '../../protocol/index.js';
import { awaitDisk } from '../../system/text-files.js';
import { secretsInFile } from '../auth/secret.js';
import { ConfigError, type ConfigInput, loadConfig } from '../config/config.js';
import { isInContainer } from '../config/container.js';
import { limitExit } from '../ipc/exit-limit.js';
import { createLog, type Logger } from '../log/log.js';
import { Timeline } from '../log/timeline.js';
import { Daemon } from './daemon.js';
import { nameOnVolume } from './volume-name.js';

/** Resolves when the node serves. The process runs until it is told to end. @throws ConfigError for wrong settings */
export async function runNode(input: ConfigInput): Promise<void> {
  // Each use of a disk that hangs occupies a thread of Node's pool, and the node's lease needs one. Node has 4.
  process.env.UV_THREADPOOL_SIZE ??= '16';
  const { config: given, sources, file: configFile, warnings } = loadConfig(input);
  const notes = [...warnings];
  const isUnnamed = isInContainer(input.environment) && sources.name === 'default';
  const config = isUnnamed ? { ...given, name: await nameOnVolume(given, (note) => notes.push(note)) } : given;
  const timeline = new Timeline();
  const log = createLog({ node: config.name, pid: process.pid }, config.logLevel, timeline);
  const warn = (message: string): void => log.warn({ event: 'setting' }, message);
  for (const note of notes) warn(note);
  const die = (error: unknown): void => {
    log.fatal({ event: 'fatal', err: error }, `the node ends: ${reasonOf(error)}`);
    process.exit(1);
  };
  process.on('uncaughtException', die);
  process.on('unhandledRejection', die);

  const lifetime = new Lifetime(log);
  // From the start on: without a listener, SIGHUP ends the process.
  process.on('SIGHUP', async () => {
    // Another thread waits for the disk of these files, if it hangs.
    const files = [configFile, config.tlsCert];
    await Promise.all(files.map((file) => file && awaitDisk(file)));
    reloadLogLevel(lifetime.daemon, input, log);
    lifetime.daemon?.readCertificates();
  });
  try {
    limitExit();
    // The node itself reads the secret only when its registry has responded.
    if (config.secretFile !== undefined) await secretsInFile(config.secretFile, warn);
    const daemon = await Daemon.start(config, { log, timeline, stop: lifetime.stopStarting });
    lifetime.begin(daemon);
    void daemon.left.then(() => daemon.awaitClients()).then(() => lifetime.end('it has left the cluster'));
    void daemon.misplaced.then(() => lifetime.end('it is to be started again', 1));
  } catch (error) {
    if (lifetime.stopStarting.aborted) {
      // If the start also failed by itself, that no longer matters.
      log.info({ event: 'stopped' }, 'stopped');
      process.exit(0);
    }
    if (!(error instanceof ConfigError)) return die(error);
    throw error;
  }
  // Without a callback, a parent that has just ended would make this an uncaught exception. 'disconnect' reports it.
  process.send?.({ kind: 'ready', ...lifetime.daemon?.ports }, undefined, undefined, () => undefined);
}

class Lifetime {
  daemon: Daemon | undefined;
  readonly #starting = new AbortController();
  #onBegin: (daemon: Daemon) => void = () => {};
  readonly #begun = new Promise<Daemon>((resolve) => {
    this.#onBegin = resolve;
  });
  /** Set while the node prepares to stop. */
  #leaving: AbortController | undefined;
  #isEnding = false;

  constructor(private readonly log: Logger) {
    process.on('SIGTERM', () => void this.#onSignal('SIGTERM'));
    process.on('SIGINT', () => void this.#onSignal('SIGINT'));
    if (process.send) process.once('disconnect', () => void this.end('end of the parent'));
  }

  /** Aborted when the node is told to stop while it starts. */
  get stopStarting(): AbortSignal {
    return this.#starting.signal;
  }

  /** The node has started. If it was told to stop meanwhile, it does so now. */
  begin(daemon: Daemon): void {
    this.daemon = daemon;
    this.#onBegin(daemon);
  }

  async #onSignal(signal: string): Promise<void> {
    if (this.#isEnding || this.#leaving?.signal.aborted) process.exit(1);
    if (this.#leaving !== undefined) return this.#leaving.abort();
    this.#leaving = new AbortController();
    const daemon = await this.#started(signal);
    await daemon.prepareToStop(this.#leaving.signal);
    await this.end(signal);
  }

  async end(why: string, status = 0): Promise<void> {
    if (this.#isEnding) return;
    this.#isEnding = true;
    const daemon = await this.#started(why);
    this.log.info({ event: 'ending', why }, `ending: ${why}`);
    daemon.drain().then(
      () => process.exit(status),
      (error: unknown) => {
        this.log.fatal({ event: 'fatal', err: error }, 'draining failed');
        process.exit(1);
      },
    );
  }

  /** Ends the start if the node still starts. Resolves only if the node starts nevertheless. */
  #started(why: string): Promise<Daemon> {
    if (this.daemon === undefined && !this.#starting.signal.aborted) {
      this.log.info({ event: 'ending', why }, `ending: ${why}, while the node starts`);
      this.#starting.abort();
    }
    return this.#begun;
  }
}

function reloadLogLevel(daemon: Daemon | undefined, input: ConfigInput, log: Logger): void {
  try {
    daemon?.setLogLevel(loadConfig(input).config.logLevel);
  } catch (error) {
    log.error({ event: 'reload-failed', err: error }, 'the configuration cannot be read again; nothing changed');
  }
}
