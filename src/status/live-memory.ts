/** The memory that people are shown. `memoryUsed` counts whole regions, and so stays at the limit once it was there. */

interface Figures {
  readonly memoryUsed: number;
  /** Bytes by kind. The node of `henge dev` may have none. */
  readonly memory?: { readonly dead?: number; readonly ends?: number; readonly open?: number };
}

/** Bytes of items, their index and the node's tables. */
export function liveBytesOf({ memoryUsed, memory: { dead = 0, ends = 0, open = 0 } = {} }: Figures): number {
  return memoryUsed - dead - ends - open;
}
