/**
 * The option of a write that other regions must not hear of (docs/operating/regions.md): a fill, or data without an
 * origin.
 */
export const LOCAL = { local: true } as const;
