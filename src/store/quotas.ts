/** An arena's interface for memory quotas (native/store/quotas.h). */

/** A limit of 0 is none. */
export interface ArenaQuota {
  /** 1 to 200 bytes. */
  readonly prefix: Buffer;
  /** Keys and values, in one copy of the whole cluster. A node applies the part of the slots that it holds. */
  readonly minBytes: number;
  readonly maxBytes: number;
  /** From 0 to 1: of the memory that the node's items take, with their headers. */
  readonly minShare: number;
  readonly maxShare: number;
}

export interface NativeQuotas {
  /** Replaces all quotas with at most 64. The node forgets them when it stops. Only the primary process may call it. */
  setQuotas(quotas: readonly ArenaQuota[]): void;
  /** Evictions are this node's, with those of replicas, since it got the quota. */
  quotas(): (ArenaQuota & { readonly evictedItems: number; readonly evictedBytes: number })[];
}
