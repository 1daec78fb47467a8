/** The preset of tests for a single node: a small one, with its registry in a folder of the test. */
import { Node, SMALL } from '../../rig/node.js';
import { found } from '../../src/daemon/dev-cluster.js';

/** The value that `words` give to an option such as `--name`. */
export const optionIn = (words: readonly string[], option: string): string | undefined =>
  words.findLast((word) => word.startsWith(`${option}=`))?.slice(option.length + 1);

const nameIn = (words: readonly string[]): string => optionIn(words, '--name') ?? 'a';

export class TestDaemon extends Node {
  /**
   * Starts a node, and waits until it is ready. `words` are further arguments, and win. A new registry in `folder` gets
   * a cluster with this node.
   */
  static async start(folder: string, ...words: readonly string[]): Promise<Node> {
    if (optionIn(words, '--registry') === undefined) await found(`dir:${folder}/registry`, [nameIn(words)]);
    return TestDaemon.startBehind([], folder, ...words);
  }

  /**
   * Like start(), but behind a command that runs the rest of its arguments, such as `env NAME=VALUE`. In a new registry
   * the node itself bootstraps the cluster.
   */
  static async startBehind(command: readonly string[], folder: string, ...words: readonly string[]): Promise<Node> {
    const node = await TestDaemon.launch(command, folder, ...words);
    await node.ready();
    return node;
  }

  /** Like startBehind(), without waiting until the node is ready. */
  static async launch(command: readonly string[], folder: string, ...words: readonly string[]): Promise<Node> {
    const all = [`--registry=dir:${folder}/registry`, ...SMALL, ...words];
    return (await Node.create(nameIn(words), { command, words: all })).launch();
  }
}
