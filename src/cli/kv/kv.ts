import { createInterface } from 'node:readline/promises';
import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { KeyValueError } from '../../common/errors/key-value-error.ts';
import { decodeText } from '../../common/platform/decode-text.ts';
import { TokenizeError, tokenize } from '../../common/tokenize.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { Gateway } from '../support/gateway.ts';
import { readInputLines } from '../support/input-lines.ts';
import { print, printJson, printNotice } from '../support/print.ts';
import { showBytes, toBytes } from './escaped-bytes.ts';
import { type KvResult, runKvCommand } from './kv-commands.ts';
import { UsageError } from './kv-flags.ts';
import { withKeys } from './with-keys.ts';

const invalidArgumentMessage =
  'an argument is not valid UTF-8, or contains U+FFFD; pass the command on stdin, where ' +
  '\\udcff is the byte 0xff and \\ufffd is that character';

/** `gossip-raft kv`: runs the given command, or reads commands from stdin if there is none. */
export const runKv = (args: readonly string[], options: ClientOptions): Promise<void> =>
  withKeys(options, api =>
    args.length > 0 ? runSingleCommand(api, args, options) : runStdinCommands(api, options),
  );

async function runSingleCommand(
  api: Api,
  args: readonly string[],
  options: ClientOptions,
): Promise<void> {
  const problem = await printOutcome(api, options, '', () => {
    // Node.js has replaced the invalid bytes, so the command would use another key or value.
    if (args.some(arg => arg.includes('\ufffd'))) throw new UsageError(invalidArgumentMessage);
    return runKvCommand(api, args);
  });
  if (problem !== undefined) process.exitCode = problem instanceof ClusterError ? 1 : 2;
}

async function runStdinCommands(api: Api, options: ClientOptions): Promise<void> {
  const isInteractive = process.stdin.isTTY === true;
  for await (const line of isInteractive ? promptForLines() : readInputLines()) {
    const { text, flaw } = decodeText(line);
    if (['exit', 'quit'].includes(text.trim().toLowerCase())) break;
    if (text.trim() === '') continue;
    const problem = await printOutcome(api, options, '\n', () => {
      if (flaw !== undefined) throw new UsageError(`a line of stdin ${flaw.problem}`);
      return runKvCommand(api, tokenize(text));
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

/**
 * Prints the command's output, which ends with `dataEnd` if it is a value other than text. On an
 * expected error, prints the message and returns the error.
 */
async function printOutcome(
  { target }: Api,
  { json }: ClientOptions,
  dataEnd: string,
  run: () => Promise<KvResult>,
): Promise<Error | undefined> {
  try {
    const { text, body, isData = false } = await run();
    if (json === true) printJson(body);
    else if (process.stdout.isTTY) print(showBytes(text));
    // A script that reads a value through a pipe needs it unchanged.
    else process.stdout.write(toBytes(text + (isData ? dataEnd : '\n')));
    return undefined;
  } catch (thrown) {
    const error = target instanceof Gateway ? target.addAdvice(thrown) : thrown;
    const isExpected =
      error instanceof UsageError ||
      error instanceof RequestProblem ||
      error instanceof KeyValueError ||
      error instanceof TokenizeError ||
      error instanceof ClusterError;
    if (!isExpected) throw error;
    printNotice(error.message);
    return error;
  }
}
