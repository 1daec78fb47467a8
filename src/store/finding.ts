/** What opening an arena's file would do. Neither usable nor a cause: the file is missing or empty, or is refused. */
export interface ArenaFinding {
  readonly isUsable: boolean;
  /** Zeros if the file is no arena of this node. */
  readonly incarnation: string;
  /** Why the arena would be made anew. */
  readonly cause?: 'other-cluster' | 'other-number' | 'later-epoch' | 'old-copy' | 'unclean';
  /** Missing: the layout does not tell. */
  readonly items?: number;
}

/** How the arena came to be: made new, found cleanly closed, or found unclean and checked. */
export type ArenaOrigin = 'new' | 'warm' | 'scrubbed';
