/** A side of a match: a product's servers, and a load process with one of its clients. */
import type { LoadResult } from '../../../src/bench/load/index.js';
import type { Contender } from '../../../src/bench/report/index.js';
import { ClientProcess } from '../../measure/client.js';
import type { Loop } from '../../measure/load-process.js';
import type { Context } from '../../suite.js';
import { accessOf, type ClientName, contenderOf, type Master, type Servers, withWait } from '../contenders/index.js';

export interface Round extends LoadResult {
  /** CPU time of all the side's server processes during the round. */
  readonly serverCpuSeconds: number;
}

export class Side extends ClientProcess {
  readonly contender: Contender;

  constructor(
    context: Context,
    readonly servers: Servers,
    readonly client: ClientName,
    readonly waitsAt?: readonly Master[],
  ) {
    const plain = contenderOf(servers, client);
    const contender = waitsAt ? withWait(plain) : plain;
    super({ ...accessOf(servers, client), waitsAt }, contender.name);
    this.contender = contender;
    context.defer(() => this.close());
  }

  override async run(loop: Loop): Promise<Round> {
    const before = this.servers.cpuSeconds();
    const result = await super.run(loop);
    return { ...result, serverCpuSeconds: Math.max(0, this.servers.cpuSeconds() - before) };
  }
}
