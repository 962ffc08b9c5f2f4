import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { missingEtcd } from '../fixtures/installed-programs.ts';
import type { BenchOptions } from './bursts.ts';
import { startEtcd } from './etcd-target.ts';
import { startBuild } from './gossip-raft-target.ts';
import { runSuites } from './run-suites.ts';
import { defaultSuites, formatClusterSize, type SuiteName, suiteNames, suites } from './suites.ts';
import { writeReport } from './write-report.ts';

/*
 * `npm run bench -- report [FOLDER] [SUITE …]`: measures throughput, latency and resource use,
 * compared with etcd. `--beside ../before` compares with the build in that directory instead, and
 * `--beside none` skips the comparison. `--sizes 3,5+45` and `--idle SECONDS` shorten the `scale`
 * suite.
 */

const defaultDirectory = 'results/report';
const scaleDirectory = 'results/scale';
const defaultRuns = 5;

const isSuite = (arg: string): arg is SuiteName => Object.hasOwn(suites, arg);

export async function benchReport(...args: string[]): Promise<void> {
  const { values, positionals } = parseOptions(args);
  const [first = defaultDirectory] = positionals;
  const folder = resolve(isSuite(first) ? defaultDirectory : first);
  const requestedSuites = positionals.slice(isSuite(first) ? 0 : 1);
  const unknownSuite = requestedSuites.find(arg => !isSuite(arg));
  if (unknownSuite !== undefined) {
    throw new StartupError(
      `unknown suite ${unknownSuite}: expected one of ${suiteNames.join(', ')}`,
    );
  }
  const selectedSuites =
    requestedSuites.length > 0 ? requestedSuites.filter(isSuite) : defaultSuites;
  const [scale, runs] = [
    parsePositiveNumber('scale', values.scale),
    parsePositiveNumber('runs', values.runs),
  ];
  const results = await runSuites(selectedSuites, {
    scale,
    runs,
    startBaseline: selectBaseline(values.beside),
    isBaselineEtcd: values.beside === 'etcd',
    sizes: values.sizes?.split(',').map(parseSize),
    idleSeconds: values.idle === undefined ? undefined : parsePositiveNumber('idle', values.idle),
  });
  const command = `npm run bench -- report ${args.join(' ')}`.trim();
  await writeReport(folder, results, { command, scale });
  const problems = results.filter(({ problem }) => problem !== undefined);
  for (const { suite, row, side, problem } of problems) {
    console.error(`${suite}: ${row}, ${side}: ${problem}`);
  }
  console.log(join(folder, 'report.md'));
  if (problems.length > 0) process.exitCode = 1;
}

/** `npm run bench -- scale [FOLDER]`: writes a report with only the `scale` suite. */
export function benchScale(...args: string[]): Promise<void> {
  const hasFolder = parseOptions(args).positionals.length > 0;
  return benchReport(...(hasFolder ? [] : [scaleDirectory]), ...args, 'scale');
}

function parseSize(size: string): string {
  const sizes = suites.scale.rows.map(formatClusterSize);
  if (sizes.includes(size)) return size;
  throw new StartupError(`--sizes ${size}: expected a comma-separated list of ${sizes.join(', ')}`);
}

function parseOptions(args: string[]) {
  const options = {
    scale: { type: 'string', default: '1' },
    runs: { type: 'string', default: String(defaultRuns) },
    beside: { type: 'string', default: 'etcd' },
    sizes: { type: 'string' },
    idle: { type: 'string' },
  } as const;
  try {
    return parseArgs({ args, allowPositionals: true, options });
  } catch (error) {
    throw new StartupError((error as Error).message);
  }
}

function parsePositiveNumber(option: string, text: string): number {
  const number = Number(text);
  if (number > 0 && Number.isFinite(number)) return number;
  throw new StartupError(`--${option} ${text}: expected a number above 0`);
}

function selectBaseline(baseline: string): BenchOptions['startBaseline'] {
  if (baseline === 'none' || baseline === 'nobody') return undefined;
  if (baseline !== 'etcd')
    return (servers, isEmbedded = false) =>
      startBuild(baseline, { folder: baseline, servers, isEmbedded });
  const missing = missingEtcd();
  if (missing === undefined) return startEtcd;
  throw new StartupError(`${missing}, or pass --beside none to skip the comparison`);
}
