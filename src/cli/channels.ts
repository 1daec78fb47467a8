/** `henge publish` and `henge subscribe`: send a message to a channel, and print those that arrive. */

import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import { type Command, Option } from 'commander';
import type { ChannelEvent, Subscription } from '../client/index.js';
import { toJson } from '../formats/json.js';
import { harmless } from '../formats/printable.js';
import {
  clusterCommand,
  Interruption,
  jsonOption,
  parseCount,
  printResult,
  quietOption,
  valueOption,
} from './command.js';
import { type KeyspaceOptions, withKeyspace } from './keyspace.js';
import { parsePrefix } from './prefixes.js';
import { printable, VALUE_TYPES, type ValueType, valueFrom } from './value.js';

interface PublishOptions extends KeyspaceOptions {
  readonly type?: ValueType;
}

interface SubscribeOptions extends KeyspaceOptions {
  readonly prefix?: boolean;
  readonly limit?: number;
}

export function define(command: Command): void {
  command.option('--namespace <name>', 'use the channels of this namespace; a:b is the namespace b within a');
  if (command.name() === 'publish') definePublish(command);
  else defineSubscribe(command);
}

function definePublish(command: Command): void {
  const type = new Option('-t, --type <type>', 'type of the value (default: string, or bytes from standard input)');
  command
    .argument('<channel>')
    .argument('<value>', 'the message; - reads it from standard input')
    .addOption(type.choices(VALUE_TYPES))
    .addOption(jsonOption())
    .addOption(quietOption());
  clusterCommand(command, publish, [
    "henge publish news 'good morning'",
    `henge publish orders '{"id":7}' --type json`,
    'henge publish news hello --json # { "channel": "news", "subscriptions": 2 }',
  ]);
}

async function publish(channel: string, text: string, options: PublishOptions): Promise<void> {
  const input = text === '-' ? await buffer(process.stdin) : Buffer.from(text);
  const value = valueFrom(input, options.type ?? (text === '-' ? 'bytes' : 'string'));
  const subscriptions = await withKeyspace(options, (cluster) => cluster.publish(channel, value));
  printResult(options, { channel, subscriptions }, String(subscriptions));
}

function defineSubscribe(command: Command): void {
  command
    .argument('<channel>')
    .option('--prefix', "take all channels that begin with <channel>, and print each message's channel before it")
    .addOption(valueOption('--limit <count>', 'exit after so many messages', parseCount))
    .addOption(jsonOption())
    .option('-q, --quiet', 'do not say when the subscription stands');
  clusterCommand(command, subscribe, [
    'henge subscribe news # a line for each message; gaps are reported on standard error',
    'henge subscribe room: --prefix',
    'henge subscribe deployed --limit 1 # waits for one message',
    'henge subscribe news --json # lines of { "kind": "message", "channel", "value" } or { "kind": "gap" }',
  ]);
}

/** A note for a channel that looks like a pattern of Redis. It is no error, because a name may have any character. */
export function patternHint(channel: string): string | undefined {
  if (!/[*?]/.test(channel)) return undefined;
  return 'Note: * and ? are not wildcards. To take all channels with a prefix:\n  henge subscribe room: --prefix\n';
}

async function subscribe(channel: string, options: SubscribeOptions): Promise<void> {
  const hint = patternHint(channel);
  if (options.prefix && !options.quiet) parsePrefix(channel);
  else if (hint !== undefined && !options.quiet) process.stderr.write(harmless(hint));
  await withKeyspace(options, async (cluster) => {
    using interruption = new Interruption();
    const { signal } = interruption;
    const subscription = cluster.subscribe(options.prefix ? { prefix: channel } : channel, { signal });
    try {
      await subscription.ready;
      if (!options.quiet) process.stderr.write('Subscribed. Ctrl-C quits.\n');
      await printAll(subscription, options, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  });
}

async function printAll(subscription: Subscription, options: SubscribeOptions, signal: AbortSignal): Promise<void> {
  let messages = 0;
  for await (const event of subscription) {
    const line = lineOf(event, options);
    const stream = event.kind === 'gap' && !options.json ? process.stderr : process.stdout;
    // Messages may be anybody's, so a terminal is not sent their control characters.
    const shown = stream.isTTY ? Buffer.from(harmless(line.toString())) : line;
    // A slow reader gets a gap instead of filling this process's memory.
    if (!stream.write(Buffer.concat([shown, Buffer.from('\n')]))) await once(stream, 'drain', { signal });
    if (event.kind === 'message' && ++messages === options.limit) break;
  }
}

function lineOf(event: ChannelEvent, { json, prefix }: SubscribeOptions): Buffer {
  if (event.kind === 'gap') {
    const error = event.error?.message;
    return Buffer.from(json ? JSON.stringify({ kind: 'gap', error }) : `Gap: ${error ?? 'messages may be missing'}.`);
  }
  if (json) return Buffer.from(toJson(event));
  return Buffer.concat([Buffer.from(prefix ? `${event.channel} ` : ''), Buffer.from(printable(event.value))]);
}
