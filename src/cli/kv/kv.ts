import { createInterface } from 'node:readline/promises';
import { TextKeys } from '../../client/kv/text-keys.ts';
import { InvalidArgumentError } from '../../common/errors/arguments.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { KeyValueError } from '../../common/errors/key-value-error.ts';
import { TokenizeError, tokenize } from '../../common/tokenize.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { printJson, printNotice, printRaw } from '../support/print.ts';
import { type Backends, withBackend } from '../support/with-backend.ts';
import { GatewayKeys } from './gateway-keys.ts';
import { type Keys, type KvResult, runKvCommand } from './kv-commands.ts';
import { UsageError } from './kv-flags.ts';

const backends: Backends<Keys> = {
  grpc: client => new TextKeys(client, { timeoutMs: commandTimeoutMs }),
  gateway: gateway => new GatewayKeys(gateway),
};

/** `gossip-raft kv`: runs the given command, or reads commands from stdin if there is none. */
export const runKv = (args: readonly string[], options: ClientOptions): Promise<void> =>
  withBackend(options, backends, keys =>
    args.length > 0 ? runSingleCommand(keys, args, options) : runStdinCommands(keys, options),
  );

async function runSingleCommand(
  keys: Keys,
  args: readonly string[],
  options: ClientOptions,
): Promise<void> {
  const problem = await printOutcome(options, () => runKvCommand(keys, args));
  if (problem !== undefined) process.exitCode = problem instanceof ClusterError ? 1 : 2;
}

async function runStdinCommands(keys: Keys, options: ClientOptions): Promise<void> {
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
