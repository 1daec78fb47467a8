/** A second region of one node. It and the cluster under test follow each other through proxies that can be cut. */
import { Strait } from '../support/strait.js';
import { Cluster } from './cluster.js';
import { SHARED_PREFIX } from './load/crossings.js';

export class OtherRegion implements AsyncDisposable {
  readonly #straits: Strait[] = [];

  private constructor(readonly cluster: Cluster) {}

  static async start(home: Cluster): Promise<OtherRegion> {
    const options = { ...home.options, nodes: 'x', rf: 1, registry: 'folder', hasNetwork: false, words: [] } as const;
    const region = new OtherRegion(await Cluster.start(options));
    try {
      await Promise.all([region.#follow(home, region.cluster), region.#follow(region.cluster, home)]);
      return region;
    } catch (error) {
      await region[Symbol.asyncDispose]();
      throw error;
    }
  }

  cut(): void {
    for (const strait of this.#straits) strait.cut();
  }

  mend(): void {
    for (const strait of this.#straits) strait.mend();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const strait of this.#straits) strait[Symbol.dispose]();
    await this.cluster[Symbol.asyncDispose]();
  }

  async #follow(follower: Cluster, origin: Cluster): Promise<void> {
    const host = follower.network?.addressOf('clients');
    const straits = await Promise.all(origin.seeds.map((seed) => Strait.open(seed, host)));
    this.#straits.push(...straits);
    const url = `henge://${straits.map(({ address }) => address).join()}?forward=always`;
    const words = [`--prefix=${SHARED_PREFIX}`, '--insecure', '--deadline=10s'];
    const { status, stderr } = await follower.operate('region', 'add', 'other', url, ...words);
    if (status !== 0) throw new Error(`the regions cannot be linked: ${stderr}`);
  }
}
