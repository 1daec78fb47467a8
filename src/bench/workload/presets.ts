/** The presets are ordinary workload files, which a user can print, copy and change. */

export const PRESETS = ['sessions', 'queries', 'pages', 'counters'] as const;
export type Preset = (typeof PRESETS)[number];

export const isPreset = (name: string): name is Preset => (PRESETS as readonly string[]).includes(name);

export const presetText = (preset: Preset): string => TEXTS[preset];

const TEXTS: Record<Preset, string> = {
  sessions: `name: sessions
description: Login sessions of about 650 bytes, which are read, renewed and rewritten
keys: 50000
distribution:
  hotKeys: 20%
  hotCalls: 80%
mix:
  get: 70%
  touch: 20%
  set: 10%
ttl: 30m
values:
  like: sessions
`,
  queries: `name: queries
description: Query results of 1 to 40 rows, 4.5 KB on average, read singly and in batches
keys: 10000
distribution:
  zipf: 0.9
mix:
  get: 80%
  getMany: 10%
  set: 10%
batch: 10
ttl: 15m..30m
values:
  like: queries
`,
  pages: `name: pages
description: Rendered HTML pages of 10 to 60 KB, which are seldom replaced
keys: 2000
distribution:
  zipf: 0.9
mix:
  get: 95%
  set: 5%
ttl: 1h
values:
  like: pages
`,
  counters: `name: counters
description: Counters of a rate limiter, which are mostly incremented
keys: 50000
distribution:
  zipf: 0.9
mix:
  increment: 90%
  get: 10%
ttl: 15m
values:
  like: counters
`,
};
