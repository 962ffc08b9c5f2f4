import { type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';

/** Starts a program that runs until it is stopped or the scope ends, and collects its output. */
export function startProgram(
  scope: Pick<TeardownScope, 'teardown'>,
  [program = '', ...args]: readonly string[],
  options: SpawnOptions = {},
) {
  const child = spawn(program, args, options);
  const exited = once(child, 'exit');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', chunk => {
      output += chunk;
    });
  }
  const stop = async (signal: NodeJS.Signals = 'SIGKILL'): Promise<void> => {
    child.kill(signal);
    await exited;
  };
  scope.teardown(() => stop());
  const waitFor = (pattern: RegExp) =>
    until(`${program} to print ${pattern}`, () => pattern.test(output), 60_000).catch(error => {
      throw new Error(`${error.message}; it printed:\n${output.slice(-3000)}`);
    });
  return { child, exited, output: () => output, waitFor, stop };
}
