/**
 * The wire protocol's numbers: opcodes, statuses, flags, limits and sizes, and nothing else. docs/internals/protocol.md
 * explains all that clients use; what only nodes use among themselves is explained here. opcodes.ts has the
 * properties of each opcode.
 *
 * This file is the one source: `native/store/spec.h` is generated from it (scripts/protocol-header.mjs). A number
 * that was released is never given a new meaning; bits not named here are sent as 0 and ignored when received.
 */

/** Highest and lowest version of the protocol that this release speaks. HELLO picks one (hello.ts). */
export const PROTOCOL_VERSION = 1;
export const PROTOCOL_VERSION_MIN = 1;
/**
 * Optional parts of the protocol, one bit each of 32. A connection uses a part only if both ends named it in HELLO:
 * docs/internals/protocol.md, section 9.
 */
export const Feature = {
  PROTECT: 0x01,
  /** Between nodes: the opcode CENSUS. */
  CENSUS: 0x02,
  /** The response to HELLO names the node's cluster. */
  CLUSTER_ID: 0x04,
  /** A user's proof over TLS may cover the node's certificate instead of exported keying material. */
  CERTIFICATE_BINDING: 0x08,
  /** The opcode FORWARD and the status IN_DOUBT; between nodes, the role FORWARDER and the opcode TASKS. */
  FORWARD: 0x10,
  /** Between nodes: the opcodes CLEAR_ROUND and CLEAR_MARKS. */
  CLEAR_MARKS: 0x20,
  /** The opcodes PUBLISH, LISTEN and UNLISTEN; between nodes, the role FEED. */
  CHANNELS: 0x40,
  /** WATCH on a connection whose requests are forwarded to a target. */
  FORWARD_WATCH: 0x80,
  /** WATCH of a client's shared bell, which wakes it for any number of locks. */
  SHARED_BELLS: 0x100,
  /** A client that has sent SUBSCRIBE is told of handed-over slots. */
  HANDED_SLOTS: 0x200,
  /** A GET may be a report: see `Purpose`. */
  READ_REPORTS: 0x400,
  /** The conditional writes of `henge import`. */
  IMPORT_WRITES: 0x800,
  /** TOUCH with IF_VERSION or IF_PROTECTED, and the status UNSUPPORTED. */
  CONDITIONAL_TOUCH: 0x1000,
  /** The opcodes LOCK and UNLOCK, and the status QUEUED. */
  LOCKS: 0x2000,
  /** Writes with FOLLOWS, the status OUT_OF_TURN, and DELETE with TAKE. */
  ORDER: 0x4000,
  /** A client that has sent SUBSCRIBE gets the changes of the topology instead of all of it. */
  TOPOLOGY_DELTAS: 0x8000,
  /** Between nodes: the high 16 bits of a forwarded request's id tell the forwarder's clients apart. */
  ORIGINS: 0x10000,
  /** The opcode CLOCK, writes whose extras end with their first try, and the status UNPROVEN. */
  REPEATS: 0x20000,
  /** A write at level 0 waits for its in-sync copies, and a sole member grants locks at `quorum`. */
  SAFE_WRITES: 0x40000,
  /** In the response to HELLO, the cluster's age follows its id. */
  CLUSTER_AGE: 0x80000,
  /** The node keeps and protects items with the encodings SET, ROOT and PAGE. */
  COLLECTIONS: 0x100000,
} as const;
/** First four bytes of a hello's extras: 'HNGE'. A peer that is not Henge is recognised by the first frame. */
export const PROTOCOL_MAGIC = 0x45474e48;

export const REQUEST_HEADER_BYTES = 16;
export const RESPONSE_HEADER_BYTES = 12;

/** Added to the opcode of a write that ends with u32 hash of a valid wrapper, u32 id of the request that it follows. */
export const FOLLOWS = 0x80;
export const FOLLOWS_BYTES = 8;

/**
 * May end the extras of a write: u64 earliest time of its first try, u32 milliseconds to the latest, u32 name of that
 * clock, u8 1 for a late delete, u8 x 3 zero. It differs from the size of a version, so a node can tell them apart.
 */
export const FIRST_TRY_BYTES = 20;

/** Opcodes from here on are for nodes among themselves, and travel on authenticated connections only. */
export const FIRST_PEER_OPCODE = 0x40;

/** Opcodes below FIRST_PEER_OPCODE are for clients: docs/internals/protocol.md, sections 2, 4 and 5. */
export const Opcode = {
  NOOP: 0x00,
  GET: 0x01,
  SET: 0x02,
  DELETE: 0x03,
  TOUCH: 0x04,
  INCREMENT: 0x05,
  APPEND: 0x06,
  SCAN: 0x07,
  CLEAR: 0x08,
  PUBLISH: 0x09,
  LOCK: 0x0a,
  UNLOCK: 0x0b,
  CLOCK: 0x0c,

  HELLO: 0x20,
  TOPOLOGY: 0x21,
  SUBSCRIBE: 0x22,
  STATS: 0x23,
  OPERATE: 0x25,
  WATCH: 0x26,
  AUTHENTICATE: 0x24,
  FORWARD: 0x27,
  /** Never on the wire: a Redis client's AUTH, as native code hands it to JavaScript. Key: user. Value: password. */
  LOGIN: 0x28,
  LISTEN: 0x29,
  UNLISTEN: 0x2a,

  /**
   * A write, from the node that leads the slot. Extras: ReplicateExtras. Key and value; of a tombstone the key is
   * empty. Request ids on a link count up by one; one OK responds to all frames up to its id that got no response
   * otherwise. Responses: OK applied or superseded, STALE the sender does not lead the slot here, NEED_FULL,
   * OUT_OF_MEMORY, BUSY.
   */
  REPLICATE: 0x40,
  /**
   * Some of a node's items, for a copy that lacks them. Extras: u32 epoch. Value: item records
   * (see ITEM_RECORD_BYTES). Responses: OK, even if there was no room for some of them; BUSY; STALE. The OK may
   * have a value: u32 nanoseconds from this batch to the next one of a move.
   */
  ITEMS: 0x41,
  /**
   * Asks whether a copy has a version of a key. Extras: u32 epoch, u16 slot, u16 zero, 16 version (zero: none). Key.
   * Response: OK the copy has that version, or has nothing if the version is zero; VERSION_MISMATCH it has an older
   * one, or none; EXISTS it has a newer one, which is in the value as an item record; STALE.
   */
  QUERY: 0x42,
  /**
   * Extras: u32 epoch, u8 the sender waits to be declared in sync (in a response), u8 the receiver has all that the
   * sender wrote in earlier epochs, u8 the sender reads withheld slots, u8 zero, u64 ms of the store's clock, u64 ms of
   * the machine's, u64 watermark ms. Key: incarnation. Response: the same extras; value: incarnation, and for such a
   * sender a bitmap of the slots that it would be in sync in but for hidden items, if there are any.
   */
  HEARTBEAT: 0x43,
  /**
   * "You are in sync in these slots." Extras: u32 epoch. Value: bitmap of slots. Response's value: bitmap of those now
   * in sync.
   */
  SYNCED: 0x44,
  /**
   * "Send me your items of these slots." Extras: u32 epoch, u8 2 (the coverage's form), u8 1 if no call waits for the
   * items, u8 x 2 zero, u64 since ms. Value: bitmap of slots. The items come as ITEMS on the asked node's own link. The
   * response comes when all were applied. Its value: bitmap of the slots for which the asked node was in sync when the
   * former leader ended, then bitmap of the slots that it leads itself, then the coverage
   * (cluster/worker/coverage.ts). Its extras: u64 ms; in the slots in sync the asked node has all that the former
   * leader wrote before that. STALE, BUSY.
   */
  PULL: 0x45,
  /**
   * "Lead these slots." Extras: u32 epoch. Value: bitmap of slots, which their leader has given up. Response's value:
   * bitmap of the slots that the asked node leads now. STALE: it is in another epoch, and took none.
   */
  HANDOVER: 0x46,
  /**
   * Response's value: JSON { incarnation, epoch, isFenced }. A worker responds, which shows that the data path runs.
   */
  PROBE: 0x47,
  /** Extras: u32 epoch. Value: slots, as text with commas. Response's value: `sum items` for each, in the same form. */
  DIGESTS: 0x48,
  /**
   * "I had all your items of these slots before I led them." Extras: u32 epoch. Value: bitmap of slots. The asked node
   * then acknowledges its writes to these slots that still wait for copies.
   */
  INHERITED: 0x49,
  /**
   * "Clients have used these items", from the node that leads their slots, so that replicas keep them too. Value: u64
   * hash, u16 slot, u16 heat and u32 bytes of each. Response's value: the same of those that the replica lacks and
   * wants. The leader sends them as REPLICATE.
   */
  USED: 0x4a,
  /**
   * "How many records do you hold?" Extras: u32 epoch. Value: pairs of a u16 segment and a u16 mask of its slots.
   * Response's extras: u32 items and tombstones in these slots, u32 the node's count of expired and cleared items, u8
   * its memory is full, u8 x 3 zero. Response's value: u64 free bytes, u32 pairs that a request should have at most.
   * STALE.
   */
  CENSUS: 0x4b,
  /** Commands of Redis clients for the leader of their slot, from a FORWARDER: native/protocol/peer/tasks.h. */
  TASKS: 0x4c,
  /**
   * A round of a clear: native/replication/clearing.h. Extras: u32 epoch, u32 known epoch (as in CLEAR_MARKS), u64
   * time, u8 round, u8 what is spared (1: the Redis databases from 1 on, 2: local keys). Key: the prefix. Response's
   * value: u64 time of the asked node's mark. NOT_READY, STALE.
   */
  CLEAR_ROUND: 0x4d,
  /**
   * The sender's clear marks that this link has not carried yet. Extras: u32 epoch, u32 the epoch up to which the
   * receiver then has missed no clear, and the newest mark that the sender has forgotten.
   * Value: marks, the oldest first.
   */
  CLEAR_MARKS: 0x4e,
} as const;
export type Opcode = (typeof Opcode)[keyof typeof Opcode];

/**
 * One bit each. A bit may mean one thing to one opcode, and another thing to another: docs/internals/protocol.md,
 * section 4.
 */
export const RequestFlag = {
  LEVEL_MASK: 0x03,
  WANT_META: 0x04,
  NO_VALUE: 0x08,
  IF_ABSENT: 0x10,
  IF_VERSION: 0x20,
  KEEP_TTL: 0x40,
  NO_CREATE: 0x80,
  COMPARED: 0x80,
  LEASE: 0x10,
  RENEW: 0x40,
  GIVE_BACK: 0x80,
  /** GET with LEASE: a response without a value has a moment behind its Meta. */
  WANT_MOMENT: 0x20,
  FOR_VALUES: 0x08,
  PROTECT: 0x08,
  /** TOUCH: only if the item is protected from eviction. */
  IF_PROTECTED: 0x08,
  /** SET, DELETE and CLEAR do not cross to other regions. */
  LOCAL: 0x80,
  /** The same for INCREMENT and APPEND. */
  LOCAL_CREATE: 0x40,
  /** A CLEAR from another region: it spares local keys, and the Redis databases, unless its prefix is in one. */
  REPLAYED: 0x40,
  /** DELETE, TOUCH, SCAN, and GET with NO_VALUE but no LEASE: docs/internals/protocol.md, "Wrappers". */
  WANT_WRAPPER: 0x40,
  /** DELETE: only a plain value, which the response then has. */
  TAKE: 0x10,
  /** A report with WAS_STALE and WANT_META: the value could not be decoded, or was not valid. */
  UNUSABLE: 0x80,
} as const;
/** A byte in the extras of a SET with IF_VERSION. 1: an item with tags or chunks refuses the write. */
export const IF_UNWRAPPED_AT = 22;
/** That byte within the version. In a SET or DELETE it may also say that the version is the moment of a load. */
export const VERSION_USE_AT = 14;
export const VERSION_IS_MOMENT = 2;

/**
 * What a GET is for, in its byte of the encoding: docs/internals/protocol.md, "Hits and misses". From WAS_INVALIDATED
 * on it reads nothing, and is a report. The high bits count the further callers that share the request.
 */
export const Purpose = {
  UNSAID: 0,
  APP: 1,
  /** An app's read that can use a stale value. */
  APP_STALE: 2,
  /** A poll, a second read, or any other that counts as neither hit nor miss. */
  OWN: 3,
  WAS_INVALIDATED: 4,
  WAS_STALE: 5,
  /** The chunks of the value were gone. */
  WAS_BROKEN: 6,
  /** The near cache has served 2^count reads of such keys. The count is below 16. */
  NEAR_HITS: 7,
  /** A whole byte, plus a count below 8: 32 × 2^count more callers have shared a read with APP. */
  SHARED: 0x87,
  /** The same for APP_STALE. */
  SHARED_STALE: 0xc7,
  MASK: 0x07,
  COUNT_SHIFT: 3,
} as const;

/**
 * The meaning of a record of a note, or of the log for other regions (regions/log-records.ts). CHANGE is a delete, or
 * any write but a set. CLEAR stays within one Redis database. A follower takes an unknown kind for a GAP.
 */
export const NoteKind = { SET: 0, CHANGE: 1, TAG: 2, CLEAR: 3, CLEAR_ALL: 4, GAP: 5 } as const;

/** docs/internals/protocol.md, section 6. */
export const Status = {
  OK: 0x00,
  NOT_FOUND: 0x01,
  EXISTS: 0x02,
  VERSION_MISMATCH: 0x03,
  NOT_A_NUMBER: 0x04,
  OVERFLOW: 0x05,
  TOO_LARGE: 0x06,
  OUT_OF_MEMORY: 0x07,
  BUSY: 0x08,
  MOVED: 0x09,
  EXPIRED: 0x0a,
  REFUSED: 0x0b,
  NOT_ENOUGH_REPLICAS: 0x0c,
  PROTOCOL_ERROR: 0x0d,
  NOT_READY: 0x0e,
  NOT_IN_SYNC: 0x0f,
  /**
   * Peers: the sender does not lead the slot in the newest epoch known here. Extras: u32 epoch. Is no acknowledgement.
   */
  STALE: 0x10,
  /** Peers: a change of expiry met another version than the one it is based on. */
  NEED_FULL: 0x11,
  NOT_TEXT: 0x12,
  PROTECTED_FULL: 0x13,
  IN_DOUBT: 0x14,
  /** From a forwarder: the node that would run the request lacks its feature. */
  UNSUPPORTED: 0x15,
  /** LOCK: the lock is free, but its queue may have tickets. */
  QUEUED: 0x16,
  /** The write did not run, because the request that it follows is unfinished. */
  OUT_OF_TURN: 0x17,
  /** A repeat did not run, because it might count twice or undo a later write. */
  UNPROVEN: 0x18,
} as const;
export type Status = (typeof Status)[keyof typeof Status];

/** One bit each: docs/internals/protocol.md, section 1. */
export const Hint = {
  /** The write has waited at its leader for room on the link to a copy. */
  SERVER_BUSY: 0x04,
  DEGRADED: 0x08,
  LACKING: 0x10,
  FAREWELL: 0x20,
  LOADING: 0x40,
  /** VERSION_MISMATCH to the moment of a load: the key's data is newer for certain. */
  NEWER: 0x40,
  /** NOT_ENOUGH_REPLICAS: the slot has its next leader, and this node does not hear that one. */
  REPLACED: 0x40,
  DESCRIBED: 0x80,
} as const;

/** What happened to a key: docs/internals/protocol.md, section 5. */
export const EventKind = { WRITTEN: 0, DELETED: 1, EXPIRED: 2 } as const;

/** What the key of LISTEN and UNLISTEN is: docs/internals/protocol.md, "Channels". */
export const ListenKind = { CHANNEL: 0, PREFIX: 1 } as const;
/** Extras of a pushed message: u64 origin, u64 number, u16 length of the channel. */
export const MESSAGE_BYTES = 18;
/** Extras of pushed slots: u32 epoch, u16 number of the node that has taken them. */
export const HANDED_SLOTS_BYTES = 6;
/** Extras of a pushed gap in messages: u8 zero. */
export const GAP_BYTES = 1;

/** How a value's bytes were made and compressed: docs/internals/protocol.md, section 7. */
export const Encoding = {
  BYTES: 0x00,
  UTF8: 0x01,
  MSGPACK: 0x02,
  INTEGER: 0x03,
  BIGINT: 0x04,
  MARKED: 0x05,
  FRESH_UNTIL: 0x06,
  TAGGED: 0x07,
  CHUNKED: 0x08,
  HASH: 0x09,
  SORTED_SET: 0x0a,
  SET: 0x0b,
  ROOT: 0x0c,
  PAGE: 0x0d,
  KIND_MASK: 0x0f,
  DEFLATE: 0x10,
  BROTLI: 0x20,
  COMPRESSION_MASK: 0xf0,
} as const;

/** Sizes of Meta, of a version, and of the extras of a hello and of its response (docs/internals/protocol.md). */
export const META_BYTES = 24;
export const VERSION_BYTES = 16;
export const HELLO_BYTES = 12;
export const HELLO_ANSWER_BYTES = 16;
export const Role = { CLIENT: 0, PEER: 1, FORWARDER: 2, FEED: 3 } as const;
/** What a user may do, one bit each: see keys and values, change them, and give operators' commands. */
export const UserRole = { READ: 0x01, WRITE: 0x02, ADMIN: 0x04 } as const;

/**
 * Extras of REPLICATE: u32 epoch of the sender, u16 slot, u8 kind, u8 ItemFlag, u64 time, u32 epoch and u16 node of
 * the version, u16 heat, u64 expiry (ms since 1970, 0 never), u64 hash of a tombstone's key, or else the data age
 * or kind in the reserve (native/store/data_age.h). Kind EXPIRY has no value, and behind these fields the 16 bytes of
 * the version on which the change is based. An item sent again keeps the epoch in which it was stamped.
 */
export const REPLICATE_BYTES = 40;
export const CLEAR_ROUND_BYTES = 18;
/** A clear mark: u64 hash of the prefix, u64 time, u32 epoch, u16 length of the prefix, u16 as in CLEAR_ROUND. */
export const CLEAR_MARK_BYTES = 24;
/** Horizons with a meaning, in the response to the first step of a CLEAR: docs/internals/protocol.md, section 4. */
export const Horizon = { ALL_MARKED: 1, SOME_MARKED: 2 } as const;
/** Bytes of each item in a USED frame. */
export const USE_BYTES = 16;
export const ItemKind = {
  ITEM: 0,
  TOMBSTONE: 1,
  EXPIRY: 2,
  /**
   * In item records: the sender may have forgotten anything in the slot up to this version, so the receiver drops its
   * items up to there.
   */
  FLOOR: 3,
  /** In item records: the key with this hash had this version, and was evicted or expired. */
  GHOST: 4,
} as const;
/**
 * An item record in ITEMS and QUERY: u32 length of all, u8 kind (all but EXPIRY), u8 encoding, u16 slot, u64 time,
 * u32 epoch and u16 node of the version, u16 heat, u64 expiry, u64 hash, u16 key length, u16 ItemFlag with the data
 * age from its third bit on; then key and value.
 */
export const ITEM_RECORD_BYTES = 44;
/** Why eviction must keep an item (native/store/retention.h). */
export const ItemFlag = {
  PROTECTED: 0x01,
  /** In item records only: every item of a REPLICATE is young. */
  YOUNG: 0x02,
} as const;

export const Limit = {
  KEY_BYTES_MAX: 65_535,
  VALUE_BYTES_DEFAULT: 1_048_576,
  /** What `--max-value` may ask for at most. */
  VALUE_BYTES_MAX: 16_777_216,
  EXTRAS_BYTES_MAX: 64,
  /** Name and authentication field of a HELLO: all that a stranger can make a node keep. */
  HELLO_NAME_BYTES_MAX: 255,
  HELLO_AUTH_BYTES_MAX: 4_096,
  SCAN_KEYS_MAX: 1_000,
  SCAN_VALUE_BYTES: 4_194_304,
  /** Limits of one WATCH: its prefixes, and the bytes of its value. */
  WATCH_PREFIXES_MAX: 64,
  WATCH_BYTES_MAX: 4_096,
  /** Longest time to live, 100 years: a larger one is a mistake in units. */
  TTL_MS_MAX: 3_155_760_000_000,
} as const;

export const SLOTS = 16_384;
