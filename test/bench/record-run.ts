import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdirSync } from 'node:fs';
import { packageRoot } from '../../src/common/platform/package.ts';

const git = (...args: string[]): string =>
  spawnSync('git', args, { cwd: packageRoot, encoding: 'utf8' }).stdout?.trim() ?? '';

const hasChanges = git('status', '--porcelain', '--', '.', ':!*.md') !== '';

/** The commit at the start of this process. The checkout may move on during a long run. */
export const commit = `${git('rev-parse', '--short', 'HEAD') || 'unknown'}${hasChanges ? ', with uncommitted changes' : ''}`;

const quote = (argument: string): string =>
  /^[\w./,=-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", "'\\''")}'`;

/** Returns the shell command that starts this process through an npm script. */
export const formatCommand = (script: string): string =>
  ['npm run', script, '--', ...process.argv.slice(2).map(quote)].join(' ');

/** Prints the command and the commit, and adds them to `results/runs.jsonl` when the process exits. */
export function recordRun(script: string): void {
  const run = { command: formatCommand(script), commit, startedAt: new Date() };
  // Some benchmarks write a report to stdout.
  process.stderr.write(`${run.command}: commit ${commit}\n`);
  process.once('exit', exitCode => {
    const seconds = Math.round(process.uptime());
    mkdirSync('results', { recursive: true });
    appendFileSync('results/runs.jsonl', `${JSON.stringify({ ...run, seconds, exitCode })}\n`);
  });
}
