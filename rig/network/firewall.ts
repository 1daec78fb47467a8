/** The router's nftables: rules that block packets, and a byte count for each pair of hosts. */
import { isIPv6 } from 'node:net';
import type { Host, Path } from './host.js';
import { run } from './namespace.js';
import { SHAPER_DEVICE } from './shaper.js';

export type Block = Path & {
  /** Only TCP packets from this port. */
  readonly fromPort?: number | undefined;
  /** Only TCP packets to this port, so connections that the receiver opens still work. */
  readonly toPort?: number | undefined;
  /** Responds to TCP packets with a reset. By default packets vanish, as in a partition. */
  readonly isReset?: boolean;
};

const TABLE = `table inet rig {
  set pairs4 { type ipv4_addr . ipv4_addr; flags dynamic; }
  set pairs6 { type ipv6_addr . ipv6_addr; flags dynamic; }
  chain blocks { type filter hook forward priority 0; }
  chain counts {
    type filter hook forward priority 1;
    oifname "${SHAPER_DEVICE}" accept
    update @pairs4 { ip saddr . ip daddr counter }
    update @pairs6 { ip6 saddr . ip6 daddr counter }
  }
}`;
const COUNT = /(\S+) \. (\S+) counter packets \d+ bytes (\d+)/g;

export class Firewall {
  constructor(private readonly launcher: readonly string[]) {
    this.#nft(TABLE);
  }

  /** nft applies all commands of one call as a transaction. */
  replace(blocks: readonly Block[]): void {
    this.#nft('flush chain inet rig blocks', ...blocks.map((block) => `add rule inet rig blocks ${ruleOf(block)}`));
  }

  deliveredBytes({ from, to }: Path): number {
    return [...this.#nft('list table inet rig').matchAll(COUNT)]
      .filter(([, source, target]) => source === (from?.ip ?? source) && target === (to?.ip ?? target))
      .reduce((sum, [, , , bytes]) => sum + Number(bytes), 0);
  }

  #nft(...commands: readonly string[]): string {
    return run([...this.launcher, 'nft', commands.join('\n')]);
  }
}

function ruleOf({ from, to, fromPort, toPort, isReset }: Block): string {
  const match = (field: string, { ip }: Host) => `${isIPv6(ip) ? 'ip6' : 'ip'} ${field} ${ip}`;
  const hosts = [from && match('saddr', from), to && match('daddr', to)];
  const ports = [fromPort && `tcp sport ${fromPort}`, toPort && `tcp dport ${toPort}`];
  return [...hosts, ...ports, isReset ? 'reject with tcp reset' : 'drop'].filter(Boolean).join(' ');
}
