import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { mebibyte } from '../../../common/types.ts';

const execFileAsync = promisify(execFile);
const defaultTimeoutMs = 60_000;
const outputMaxBytes = 16 * mebibyte;

export type CommandOptions = {
  readonly input?: string;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
};

/** Runs a program without a shell and returns its stdout. On failure, rejects with its stderr. */
export async function runCommand(
  [program = '', ...args]: readonly string[],
  { input = '', timeoutMs = defaultTimeoutMs, signal }: CommandOptions = {},
): Promise<string> {
  const options = { timeout: timeoutMs, maxBuffer: outputMaxBytes, ...(signal && { signal }) };
  const execution = execFileAsync(program, args, options);
  // Ignore EPIPE: the program may exit without reading its input.
  execution.child.stdin?.on('error', () => undefined).end(input);
  try {
    return (await execution).stdout;
  } catch (error) {
    signal?.throwIfAborted();
    const { stderr = '', message, killed } = error as Error & { stderr?: string; killed?: boolean };
    const reason = killed === true ? `timed out after ${timeoutMs} ms` : stderr.trim() || message;
    throw new Error(`${program}: ${reason.split('\n').slice(-3).join(' ')}`, { cause: error });
  }
}
