import { nameResolver } from '../common/dns/lookup.ts';
import { retainTickShape } from '../common/platform/tick-shape.ts';
import { createProgram } from './program.ts';
import { takeEnvironmentToken } from './support/environment-token.ts';
import { exitWithError } from './support/fail.ts';

/** Runs the command in `process.argv`. Exits the process if the command fails. */
export async function runCli(): Promise<void> {
  // Keep running, and keep writing the log file, if the terminal or pipe is closed.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  // Remove the token from the environment for every command, so that no child process inherits it.
  takeEnvironmentToken();
  retainTickShape();
  nameResolver.isolateNewNames();
  await createProgram().parseAsync().catch(exitWithError);
}
