import { createInterface } from 'node:readline/promises';
import { TextKeys } from '../../client/kv/text-keys.ts';
import { InvalidArgumentError } from '../../common/errors/arguments.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { KeyValueError } from '../../common/errors/key-value-error.ts';
import { TokenizeError, tokenize } from '../../common/tokenize.ts';
import type { ClientOptions } from '../support/access.ts';
import { printJson, printNotice, printRaw } from '../support/print.ts';
import { commandTimeoutMs, openClient } from '../support/with-client.ts';
import { type KvResult, runKvCommand } from './kv-commands.ts';
import { UsageError } from './kv-flags.ts';

/** `gossip-raft kv`: runs the given command, or reads commands from stdin if there is none. */
export async function runKv(args: readonly string[], options: ClientOptions): Promise<void> {
  const { client } = await openClient(options);
  try {
    const keys = new TextKeys(client, { timeoutMs: commandTimeoutMs });
    if (args.length > 0) await runSingleCommand(keys, args, options);
    else await runStdinCommands(keys, options);
  } finally {
    client.close();
  }
}

async function runSingleCommand(
  keys: TextKeys,
  args: readonly string[],
  options: ClientOptions,
): Promise<void> {
  const problem = await printOutcome(options, () => runKvCommand(keys, args));
  if (problem !== undefined) process.exitCode = problem instanceof ClusterError ? 1 : 2;
}

async function runStdinCommands(keys: TextKeys, options: ClientOptions): Promise<void> {
  const isInteractive = process.stdin.isTTY === true;
  const lineReader = createInterface({
    input: process.stdin,
    output: process.stdout,
    terminal: isInteractive,
  });
  lineReader.setPrompt(isInteractive ? '> ' : '');
  lineReader.on('SIGINT', () => lineReader.close());
  lineReader.prompt();
  for await (const line of lineReader) {
    if (['exit', 'quit'].includes(line.trim().toLowerCase())) break;
    if (line.trim() !== '') {
      const problem = await printOutcome(options, () => runKvCommand(keys, tokenize(line)));
      if (problem !== undefined && !isInteractive) process.exitCode = 1;
    }
    lineReader.prompt();
  }
  lineReader.close();
}

/** Prints the command's output. On an expected error, prints the message and returns the error. */
async function printOutcome(
  { json }: ClientOptions,
  run: () => Promise<KvResult>,
): Promise<Error | undefined> {
  try {
    const { text, body } = await run();
    if (json === true) printJson(body);
    // A script that reads a value through a pipe needs it unchanged.
    else printRaw(`${text}\n`);
    return undefined;
  } catch (error) {
    const isExpected =
      error instanceof UsageError ||
      error instanceof InvalidArgumentError ||
      error instanceof KeyValueError ||
      error instanceof TokenizeError ||
      error instanceof ClusterError;
    if (!isExpected) throw error;
    printNotice(error.message);
    return error;
  }
}
