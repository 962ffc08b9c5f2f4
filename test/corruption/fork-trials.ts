import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Trial } from './trials.ts';

/** Runs corruption trials in a child process and returns a message for each failure. */
export async function forkCorruptionTrials(
  options: { readonly seed: number; readonly count: number },
  onTrial: (trial: Trial) => void,
): Promise<string[]> {
  const path = fileURLToPath(new URL('./trial-process.js', import.meta.url));
  const child = fork(path, [String(options.seed), String(options.count)], {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    execArgv: ['--enable-source-maps'],
  });
  const problems: string[] = [];
  let stderr = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    stderr = (stderr + chunk.toString()).slice(-10_000);
  });
  child.on('message', (trial: Trial) => {
    onTrial(trial);
    if (trial.outcome === 'FAILED') problems.push(`${trial.what}: ${trial.text}`);
  });
  const [code] = await once(child, 'exit');
  if (code !== 0) problems.push(`the trial process exited with code ${code}: ${stderr}`);
  return problems;
}
