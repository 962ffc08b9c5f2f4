import { writeSync } from 'node:fs';
import { RequestProblem } from '../../api/core/problem.ts';
import { InvalidArgumentError } from '../../common/errors/arguments.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeMultiline } from '../../common/events/control-characters.ts';
import { redactTokens } from './environment-token.ts';

/**
 * Prints the error and exits with code 1. An expected error prints only its message. Any other
 * error is a bug and prints its stack trace.
 */
export function exitWithError(error: unknown): never {
  const text = isExpectedError(error) ? error.message : describeBug(error);
  try {
    writeSync(process.stderr.fd, `gossip-raft: ${escapeMultiline(redactTokens(text))}\n`);
  } catch {
    // stderr is closed.
  }
  process.exit(1);
}

/** System errors count as expected, because their message names the call and the path. */
export const isExpectedError = (error: unknown): error is Error =>
  error instanceof StartupError ||
  error instanceof ClusterError ||
  error instanceof InvalidArgumentError ||
  error instanceof RequestProblem ||
  (error instanceof Error && 'syscall' in error && 'code' in error);

const describeBug = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error);
