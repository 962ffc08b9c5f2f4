import { StartupError } from '../../src/common/errors/startup-error.ts';
import { missingEtcd } from '../fixtures/installed-programs.ts';
import { type BenchOptions, createLoadGroups } from './bursts.ts';
import type { Group } from './comparison/row.ts';
import { parseArguments, runGroups, selectRows } from './comparison/run-groups.ts';
import { createEnduranceGroup } from './endurance.ts';
import { startEtcd } from './etcd-target.ts';
import { createExpiryGroup } from './expiry.ts';
import { startBuild } from './gossip-raft-target.ts';
import { createIntegrityGroup } from './integrity.ts';
import { createOverloadGroup } from './overload.ts';
import { createRestartGroup } from './restarts.ts';
import { createScaleGroup } from './scale.ts';
import { createStartGroup } from './starts.ts';
import {
  defaultSuites,
  formatClusterSize,
  type Suite,
  type SuiteName,
  suiteNames,
  suites,
} from './suites.ts';
import { createWatchGroup } from './watches.ts';

/*
 * `npm run bench -- report [FOLDER] [SUITE …]`: measures throughput, latency and resource use,
 * compared with etcd. `--beside ../before` compares with the build in that directory instead, and
 * `--beside none` skips the comparison. `--sizes 3,5+45` and `--idle SECONDS` shorten the `scale`
 * suite.
 */

const optionTypes = { scale: 'string', beside: 'string', sizes: 'string', idle: 'string' } as const;

const isSuite = (arg: string): arg is SuiteName => Object.hasOwn(suites, arg);

export const benchReport = (...args: string[]): Promise<void> => runSuites('report', args);

/** `npm run bench -- scale [FOLDER]`: writes a report with only the `scale` suite. */
export const benchScale = (...args: string[]): Promise<void> =>
  runSuites('scale', [...args, 'scale']);

async function runSuites(name: string, args: string[]): Promise<void> {
  const { values, positionals } = parseArguments(args, optionTypes, true);
  const [first] = positionals;
  const folder = first === undefined || isSuite(first) ? undefined : first;
  const names = positionals.slice(folder === undefined ? 0 : 1).map(arg => {
    if (isSuite(arg)) return arg;
    throw new StartupError(`unknown suite ${arg}: expected one of ${suiteNames.join(', ')}`);
  });
  const { scale = '1', beside = 'etcd', sizes, idle } = values;
  const options = {
    scale: parsePositiveNumber('scale', scale),
    startBaseline: selectBaseline(String(beside)),
    baselineName: String(beside),
    sizes: sizes?.toString().split(',').map(parseSize),
    idleSeconds: idle === undefined ? undefined : parsePositiveNumber('idle', idle),
  };
  const groups = (names.length > 0 ? names : defaultSuites).flatMap(suite =>
    createSuiteGroups(suite, options),
  );
  await runGroups(name, { ...selectRows(values, groups), folder });
}

export const createSuiteGroups = (name: SuiteName, bench: BenchOptions): Group[] =>
  createGroups(suites[name], bench).map(group => ({ ...group, section: suites[name] }));

function createGroups(suite: Suite, bench: BenchOptions): readonly Group[] {
  switch (suite.type) {
    case 'load':
      return createLoadGroups(suite.rows, bench);
    case 'counted':
      return [createIntegrityGroup(suite.rows, bench)];
    case 'watch':
      return [createWatchGroup(suite.rows, bench)];
    case 'endurance':
      return [createEnduranceGroup(suite.rows, bench)];
    case 'start':
      return suite.rows.map(row => createStartGroup(row, bench));
    case 'overload':
      return suite.rows.map(row => createOverloadGroup(row, bench));
    case 'restart':
      return suite.rows.map(row => createRestartGroup(row, bench));
    case 'expiry':
      return suite.rows.map(row => createExpiryGroup(row, bench));
    case 'scale':
      return suite.rows
        .filter(row => bench.sizes?.includes(formatClusterSize(row)) ?? true)
        .map(row => createScaleGroup(row, bench));
  }
}

function parseSize(size: string): string {
  const sizes = suites.scale.rows.map(formatClusterSize);
  if (sizes.includes(size)) return size;
  throw new StartupError(`--sizes ${size}: expected a comma-separated list of ${sizes.join(', ')}`);
}

function parsePositiveNumber(option: string, text: string | boolean): number {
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
