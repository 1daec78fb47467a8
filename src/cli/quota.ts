/** `henge quota`: sets, lists and removes the memory quotas of key prefixes (docs/operating/quotas.md). */
import { type Command, InvalidArgumentError } from 'commander';
import { bytesOfLimit, type Quota, type QuotaLimit, type QuotaList, shareOfLimit } from '../cluster/index.js';
import { reasonOf } from '../protocol/index.js';
import {
  ignoredText,
  limitText,
  parseLimit,
  prefixText,
  quotaText,
  whyImpossible,
  whyNoPrefix,
} from '../status/quotas.js';
import { readUsage } from '../usage/gather.js';
import type { UsageReport } from '../usage/report.js';
import {
  type ClusterOptions,
  clusterCommand,
  examples,
  jsonOption,
  printResult,
  UsageError,
  valueOption,
} from './command.js';
import { tellCluster } from './operator.js';
import { withCluster } from './session.js';
import { bytes, count, numbers, percent, table } from './terminal.js';

/** Commander turns a parsed null into an empty text, so the limits are wrapped. */
interface SetOptions extends ClusterOptions {
  readonly min?: { readonly limit: QuotaLimit | null };
  readonly max?: { readonly limit: QuotaLimit | null };
}

type Use = UsageReport['quotas'][number];

/** The limits are shown without their use if a node takes longer. */
const USE_MS_MAX = 15_000;
const COLUMNS = [{ title: 'prefix' }, ...numbers('min', 'max', 'items', 'size', 'share', 'evicted')];

export function define(command: Command): void {
  const set = command
    .command('set')
    .description('give the keys with a prefix a minimum or a maximum; a limit that is not named stays')
    .argument('<prefix>', 'the beginning of the keys, without *')
    .addOption(valueOption('--min <size|N%|none>', 'below this, its items are not evicted for others', limitOption))
    .addOption(valueOption('--max <size|N%|none>', 'above this, its own items are evicted first', limitOption))
    .addOption(jsonOption());
  clusterCommand(set, setQuota, [
    'henge quota set shop: --min 30%',
    'henge quota set crawl: --max 2gb # keys and values in the whole cluster, in one copy',
    'henge quota set shop: --min none --max 50%',
  ]);
  const list = command.command('list').description('show the quotas, with their use and evictions');
  clusterCommand(list.addOption(jsonOption()), listQuotas, ['henge quota list', 'henge quota list --json']);
  const remove = command
    .command('remove')
    .description('end a quota; its items stay')
    .argument('<prefix>', 'a prefix that henge quota list shows')
    .addOption(jsonOption());
  clusterCommand(remove, removeQuota, ['henge quota remove crawl:']);
  examples(command, ['henge quota set shop: --min 30%', 'henge quota set crawl: --max 2gb', 'henge quota list']);
}

function limitOption(text: string): SetOptions['min'] {
  try {
    return { limit: parseLimit(text) };
  } catch (error) {
    throw new InvalidArgumentError(sentence(reasonOf(error)));
  }
}

const sentence = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

async function setQuota(prefix: string, options: SetOptions): Promise<void> {
  const [min, max] = [options.min?.limit, options.max?.limit];
  if (min === undefined && max === undefined) throw new UsageError('Give --min, --max or both.');
  const mistake = whyNoPrefix(prefix) ?? (min && max ? whyImpossible({ prefix, min, max }) : undefined);
  if (mistake !== undefined) throw new UsageError(sentence(mistake));
  const { quotas, olderNodes } = await withCluster(options, (cluster) =>
    tellCluster<QuotaList>(cluster, { kind: 'quota-set', prefix, min, max }),
  );
  const quota = quotas.find((one) => one.prefix === prefix) ?? { prefix };
  printResult(options, { ...fieldsOf(quota), olderNodes }, quotaText(quota));
  warnOfOlderNodes(olderNodes);
}

async function removeQuota(prefix: string, options: ClusterOptions): Promise<void> {
  await withCluster(options, (cluster) => tellCluster<QuotaList>(cluster, { kind: 'quota-remove', prefix }));
  printResult(options, { removed: prefix }, `the quota of '${prefixText(prefix)}' is removed`);
}

function listQuotas(options: ClusterOptions): Promise<void> {
  return withCluster(options, async (cluster) => {
    const { quotas, olderNodes } = await tellCluster<QuotaList>(cluster, { kind: 'quotas' });
    let uses: readonly Use[] = [];
    try {
      if (quotas.length > 0) uses = (await readUsage(cluster, { deadlineMs: USE_MS_MAX })).quotas;
    } catch (error) {
      warn(`the use of the quotas cannot be read: ${reasonOf(error)}`);
    }
    const rows = quotas.map((quota) => ({
      quota,
      use: uses.find(({ prefix }) => prefix === prefixText(quota.prefix)),
    }));
    const listed = rows.map(({ quota, use }) => ({ ...fieldsOf(quota), ...useFieldsOf(use) }));
    const cells = rows.map(({ quota, use }) => cellsOf(quota, use));
    const text = rows.length > 0 ? table(COLUMNS, cells).join('\n') : 'no quota is set; henge quota set adds one';
    printResult(options, { quotas: listed, olderNodes }, text);
    if (quotas.length > 0) warnOfOlderNodes(olderNodes);
  });
}

const fieldsOf = ({ prefix, min, max, isDeclared = false }: Quota) => ({
  prefix,
  minBytes: bytesOfLimit(min) || null,
  maxBytes: bytesOfLimit(max) || null,
  minShare: shareOfLimit(min) || null,
  maxShare: shareOfLimit(max) || null,
  isDeclared,
});

const useFieldsOf = (use: Use | undefined) => ({
  items: use?.items ?? null,
  bytes: use?.bytes ?? null,
  memoryBytes: use?.memoryBytes ?? null,
  share: use?.share ?? null,
  evictedItems: use?.evictedItems ?? null,
  evictedBytes: use?.evictedBytes ?? null,
});

function cellsOf({ prefix, min, max }: Quota, use: Use | undefined): readonly string[] {
  const limits = [min, max].map((limit) => (limit ? limitText(limit) : '–'));
  const figures = use ? [count(use.items), bytes(use.bytes), percent(use.share, 1), count(use.evictedItems)] : [];
  return [prefixText(prefix), ...limits, ...figures];
}

function warnOfOlderNodes(names: readonly string[]): void {
  if (names.length > 0) warn(ignoredText(names));
}

function warn(text: string): void {
  process.stderr.write(`Warning: ${text}.\n`);
}
