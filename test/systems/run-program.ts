import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';

export const mainJob = 'dist/test/systems/main-job.js';
export const reopen = 'dist/test/systems/reopen.js';

/** Returns the value of NODE_OPTIONS that loads one of this folder's preloads. */
export const preload = (name: 'as-macos.js' | 'windows-rules.js'): string =>
  `--require ${JSON.stringify(resolve('dist/test/systems', name))}`;

export function createFolder(t: Pick<TeardownScope, 'teardown'>): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true, maxRetries: 5 }));
  return folder;
}

/**
 * Runs a command and returns its output, or throws with that output. It goes through a file in
 * `folder`, because Node.js under Wine cannot write to a pipe of Linux.
 */
export async function runProgram(
  folder: string,
  [program = '', ...args]: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<string> {
  const path = join(folder, 'output.log');
  const log = openSync(path, 'w');
  const env = { ...process.env, ...variables };
  const child = spawn(program, args, { env, stdio: ['ignore', log, log] });
  const [code] = await once(child, 'exit').finally(() => closeSync(log));
  const output = readFileSync(path, 'utf8');
  if (code === 0) return output;
  throw new Error(`${program} ${args.join(' ')} has failed:\n${output.slice(-20_000)}`);
}
