/** The network between the example's regions: TCP proxies that delay all bytes, and can be cut. It needs no root. */
import { FaultProxy, urlThrough } from '../../rig/network/index.js';

export const ONE_WAY_MS = 40;

export class Ocean implements Disposable {
  readonly #proxies: FaultProxy[] = [];
  #isCut = false;

  get isCut(): boolean {
    return this.#isCut;
  }

  /** Resolves to a URL that leads to these nodes. */
  async urlOf(seeds: readonly string[]): Promise<string> {
    const proxies = await Promise.all(seeds.map((seed) => FaultProxy.open(seed, { delayMs: ONE_WAY_MS })));
    this.#proxies.push(...proxies);
    if (this.#isCut) this.cut();
    return urlThrough(...proxies);
  }

  cut(): void {
    this.#isCut = true;
    for (const proxy of this.#proxies) proxy.cut();
  }

  heal(): void {
    this.#isCut = false;
    for (const proxy of this.#proxies) proxy.mend();
  }

  [Symbol.dispose](): void {
    for (const proxy of this.#proxies) proxy[Symbol.dispose]();
  }
}
