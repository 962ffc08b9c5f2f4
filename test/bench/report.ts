import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import type { Bench } from './bursts.ts';
import { etcdVersion } from './etcd-servers.ts';
import { startEtcd } from './etcd-side.ts';
import { startBuild } from './own-side.ts';
import { runSuites } from './run-suites.ts';
import { type SuiteName, suiteNames, suites, usualSuites } from './suites.ts';
import { writeReport } from './write-report.ts';

/*
 * `npm run bench -- report [FOLDER] [SUITE …]`: measures throughput, latency and resource use,
 * compared with etcd. `--beside ../before` compares with the build in that directory instead, and
 * `--beside nobody` skips the comparison.
 */

const usualFolder = 'docs/benchmarks/latest';
const usualRuns = 5;

const isSuite = (word: string): word is SuiteName => Object.hasOwn(suites, word);

export async function benchReport(...words: string[]): Promise<void> {
  const { values, positionals } = understood(words);
  const [first = usualFolder] = positionals;
  const folder = resolve(isSuite(first) ? usualFolder : first);
  const named = positionals.slice(isSuite(first) ? 0 : 1);
  const unknown = named.find(word => !isSuite(word));
  if (unknown !== undefined) {
    throw new StartupError(`unknown suite ${unknown}: expected one of ${suiteNames.join(', ')}`);
  }
  const wanted = named.length > 0 ? named.filter(isSuite) : usualSuites;
  const [scale, runs] = [numberOf('scale', values.scale), numberOf('runs', values.runs)];
  const results = await runSuites(wanted, { scale, runs, beside: besideOf(values.beside) });
  const command = `npm run bench -- report ${words.join(' ')}`.trim();
  await writeReport(folder, results, { command, scale });
  const problems = results.filter(({ problem }) => problem !== undefined);
  for (const { suite, row, side, problem } of problems) {
    console.error(`${suite}: ${row}, ${side}: ${problem}`);
  }
  console.log(join(folder, 'report.md'));
  if (problems.length > 0) process.exitCode = 1;
}

function understood(words: string[]) {
  const options = {
    scale: { type: 'string', default: '1' },
    runs: { type: 'string', default: String(usualRuns) },
    beside: { type: 'string', default: 'etcd' },
  } as const;
  try {
    return parseArgs({ args: words, allowPositionals: true, options });
  } catch (error) {
    throw new StartupError((error as Error).message);
  }
}

function numberOf(option: string, text: string): number {
  const number = Number(text);
  if (number > 0 && Number.isFinite(number)) return number;
  throw new StartupError(`--${option} ${text}: expected a number above 0`);
}

function besideOf(whom: string): Bench['beside'] {
  if (whom === 'nobody') return undefined;
  if (whom !== 'etcd') return servers => startBuild(whom, { folder: whom, servers });
  if (etcdVersion() !== undefined) return startEtcd;
  throw new StartupError(
    'etcd is not installed (Debian: etcd-server); pass --beside nobody to skip the comparison',
  );
}
