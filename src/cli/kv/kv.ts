import { createInterface } from 'node:readline/promises';
import { TextKeys } from '../../client/kv/text-keys.ts';
import { InvalidArgumentError } from '../../common/errors/arguments.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { KeyValueError } from '../../common/errors/key-value-error.ts';
import { decodeText } from '../../common/platform/decode-text.ts';
import { TokenizeError, tokenize } from '../../common/tokenize.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { readInputLines } from '../support/input-lines.ts';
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
  for await (const line of isInteractive ? promptForLines() : readInputLines()) {
    const { text, flaw } = decodeText(line);
    if (['exit', 'quit'].includes(text.trim().toLowerCase())) break;
    if (text.trim() === '') continue;
    const problem = await printOutcome(options, () => {
      if (flaw !== undefined) throw new UsageError(`a line of stdin ${flaw.problem}`);
      return runKvCommand(keys, tokenize(text));
    });
    if (problem !== undefined && !isInteractive) process.exitCode = 1;
  }
}

async function* promptForLines(): AsyncGenerator<Buffer> {
  const terminal = createInterface({
    input: process.stdin,
    output: process.stdout,
    terminal: true,
  });
  terminal.on('SIGINT', () => terminal.close());
  try {
    terminal.prompt();
    for await (const line of terminal) {
      yield Buffer.from(line);
      terminal.prompt();
    }
  } finally {
    terminal.close();
  }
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
