/** Metrics that stay for the dashboards of earlier releases. Their help says what to use instead. */
import type { NativeStats } from '../../store/index.js';

const commandCounts = ({ stats }: { readonly stats: NativeStats }) =>
  Object.entries({
    get: stats.hits + stats.misses + stats.otherReads,
    set: stats.sets,
    delete: stats.deletes,
    increment: stats.increments,
    append: stats.appends,
    touch: stats.touches,
  });

/** Rows of the table in metrics.ts. */
export const DEPRECATED_METRICS = [
  ['henge_index_bytes', 'Memory of the index. Deprecated: use henge_memory_bytes{kind="index"}', 'indexBytes'],
  ['henge_regions', 'Memory regions. Deprecated: use henge_memory_bytes', 'regionsTotal'],
  ['henge_regions_free', 'Free memory regions. Deprecated: use henge_memory_bytes{kind="free"}', 'regionsFree'],
  [
    'henge_worker_deaths_total',
    'Workers that died while they used the store. Deprecated: use henge_worker_restarts_total',
    'workerDeaths',
  ],
  [
    'henge_commands_total',
    'Requests executed, by command. Deprecated: use henge_command_duration_seconds_count',
    commandCounts,
    'command',
  ],
] as const;
