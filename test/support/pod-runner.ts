/**
 * Does the part of the scheduler and of the kubelets for a namespace, so that the real controllers can work: binds each
 * new pod, runs it as a process (kubelet.ts), reports its readiness, and stops it when it is deleted.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { scratch } from '../../rig/folders.js';
import type { Namespace, Pod } from './chart.js';
import { RunningPod } from './kubelet.js';

const POLL_MS = 300;

interface PodObject {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: Pod;
}

export class PodRunner implements AsyncDisposable {
  readonly running = new Map<string, RunningPod>();
  /** New pods with these names stay pending, as while their image is pulled. */
  readonly heldBack = new Set<string>();
  /** The output of each hook that has ended, or why it failed. */
  readonly hooks: string[] = [];
  readonly #folder = scratch();
  readonly #lives = new Map<string, Promise<void>>();
  readonly #following: Promise<void>;
  #pods: readonly PodObject[] = [];
  #isClosed = false;

  constructor(private readonly namespace: Namespace) {
    this.#following = this.#follow();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#following;
    for (const pod of this.running.values()) pod.killAll();
    await Promise.all(this.#lives.values());
    this.#folder[Symbol.dispose]();
  }

  async #follow(): Promise<void> {
    for (; !this.#isClosed; await sleep(POLL_MS)) {
      this.#pods = JSON.parse(await this.#request('GET', '')).items;
      for (const pod of this.#pods) {
        const { name, uid } = pod.metadata;
        if (!this.#lives.has(uid) && !this.heldBack.has(name)) this.#lives.set(uid, this.#run(pod));
      }
    }
  }

  async #run({ metadata: { name, uid }, spec }: PodObject): Promise<void> {
    // The API server deletes an unbound pod at once, without a grace period.
    await this.#request('POST', `/${name}/binding`, { metadata: { name }, target: { name: `of-${name}` } });
    await using pod = await RunningPod.launch(
      this.namespace,
      { name, ip: '127.0.0.1', folder: this.#folder.path },
      spec,
    );
    this.running.set(name, pod);
    const isWanted = () => this.#pods.some(({ metadata }) => metadata.uid === uid && !metadata.deletionTimestamp);
    for (let reported = ''; isWanted() && !this.#isClosed; await sleep(POLL_MS)) {
      const status = (await pod.isReady()) ? 'True' : 'False';
      if (status === reported) continue;
      reported = status;
      const conditions = [{ type: 'Ready', status, lastTransitionTime: new Date().toISOString() }];
      await this.#request('PATCH', `/${name}/status`, { status: { phase: 'Running', conditions } });
    }
    if (this.#isClosed) return;
    this.hooks.push(await pod.stop().catch(({ stderr }) => `failed: ${stderr}`));
    this.running.delete(name);
    await this.#request('DELETE', `/${name}?gracePeriodSeconds=0`);
  }

  #request(method: string, path: string, body?: object): Promise<string> {
    return this.namespace.kubernetes.request(method, `/api/v1/namespaces/${this.namespace.name}/pods${path}`, body);
  }
}
