import { resolve } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { checkedClientOf } from '../../client/create-client.ts';
import { TextKeys, UnfitKey } from '../../client/kv/text-keys.ts';
import { InvalidArgumentError } from '../../common/errors/arguments.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { escapeMultiline } from '../../common/events/control-characters.ts';
import { UnfinishedLine, wordsOf } from '../../common/tokenize.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { commandTimeoutMs } from '../support/with-client.ts';
import { runKvCommand } from './kv-commands.ts';
import { WrongUsage } from './kv-flags.ts';

/** `gossip-raft kv`: runs the given command, or reads commands from stdin if there is none. */
export async function kv(words: readonly string[], options: { config: string }): Promise<void> {
  const client = checkedClientOf(loadConfiguration(resolve(options.config)), {
    connectsAtOnce: false,
  });
  try {
    const keys = new TextKeys(client, { timeoutMs: commandTimeoutMs });
    if (words.length > 0) await runOne(keys, words);
    else await runLines(keys);
  } finally {
    client.close();
  }
}

async function runOne(keys: TextKeys, words: readonly string[]): Promise<void> {
  const problem = await tellResult(() => runKvCommand(keys, words));
  if (problem !== undefined) process.exitCode = problem instanceof ClusterError ? 1 : 2;
}

async function runLines(keys: TextKeys): Promise<void> {
  const isPerson = process.stdin.isTTY === true;
  const lines = createInterface({
    input: process.stdin,
    output: process.stdout,
    terminal: isPerson,
  });
  lines.setPrompt(isPerson ? '> ' : '');
  lines.on('SIGINT', () => lines.close());
  lines.prompt();
  for await (const line of lines) {
    if (['exit', 'quit'].includes(line.trim().toLowerCase())) break;
    if (line.trim() !== '') {
      const problem = await tellResult(() => runKvCommand(keys, wordsOf(line)));
      if (problem !== undefined && !isPerson) process.exitCode = 1;
    }
    lines.prompt();
  }
  lines.close();
}

/** Prints the command's output. On an expected error, prints the message and returns the error. */
async function tellResult(run: () => Promise<string>): Promise<Error | undefined> {
  try {
    const output = await run();
    // A script that reads a value through a pipe needs it unchanged.
    process.stdout.write(`${process.stdout.isTTY ? escapeMultiline(output) : output}\n`);
    return undefined;
  } catch (error) {
    const isExpected =
      error instanceof WrongUsage ||
      error instanceof InvalidArgumentError ||
      error instanceof UnfitKey ||
      error instanceof UnfinishedLine ||
      error instanceof ClusterError;
    if (!isExpected) throw error;
    process.stderr.write(`${error.message}\n`);
    return error;
  }
}
