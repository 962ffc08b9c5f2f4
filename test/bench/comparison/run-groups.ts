import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { missingProgram } from '../../fixtures/installed-programs.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { print } from '../measure.ts';
import { formatCommand } from '../record-run.ts';
import { measureDelays } from './delays.ts';
import { formatSummary, type RowResult, renderReport, type Side } from './report.ts';
import type { Group, NamedSystem, Row, Sample, Turn } from './row.ts';
import { writeReport } from './write-report.ts';

/** The warm-up alternates too, because a server that has been idle for long is slow at first. */
const warmUpTurnMaxMs = 3000;

export type Selection = {
  readonly runs: number;
  readonly groups: readonly Group[];
  /** Where the report goes. Defaults to `results/NAME`. */
  readonly folder?: string | undefined;
};

/** Parses `--runs`, `--rows` and the given flags, and drops the rows that are not selected. */
export function parseSelection(
  args: string[],
  allGroups: readonly Group[],
  flagNames: readonly string[] = [],
): Selection & { readonly flags: readonly string[] } {
  const { values } = parseArguments(
    args,
    Object.fromEntries(flagNames.map(name => [name, 'boolean'])),
  );
  return {
    ...selectRows(values, allGroups),
    flags: flagNames.filter(name => values[name] === true),
  };
}

type Values = Readonly<Record<string, string | boolean | undefined>>;

/** Parses `--runs`, its alias `--rounds`, `--rows` and the given options. */
export function parseArguments(
  args: string[],
  types: Readonly<Record<string, 'string' | 'boolean'>>,
  allowPositionals = false,
): { readonly values: Values; readonly positionals: readonly string[] } {
  const all = Object.entries({
    runs: 'string',
    rounds: 'string',
    rows: 'string',
    ...types,
  } as typeof types);
  const options = Object.fromEntries(all.map(([name, type]) => [name, { type }]));
  try {
    return parseArgs({ args, options, allowPositionals });
  } catch (error) {
    const names = all.map(([name]) => `--${name}`);
    throw new StartupError(`${(error as Error).message}\nOptions: ${names.join(', ')}`);
  }
}

/** Returns the folder of `--before`, which must hold a built checkout. */
export function readBefore(values: Values): string | undefined {
  const before = values['before']?.toString();
  if (before === undefined || existsSync(join(before, 'dist/main.js'))) return before;
  throw new StartupError(`--before ${before}: expected a checkout after "npm run build"`);
}

export function selectRows(values: Values, allGroups: readonly Group[]): Selection {
  const runsText = values['runs'] ?? values['rounds'] ?? 3;
  const runs = Number(runsText);
  if (!(Number.isInteger(runs) && runs > 0))
    throw new StartupError(`--runs ${runsText}: expected a positive integer`);
  const names = allGroups.flatMap(({ rows }) => rows.map(({ name }) => name));
  const selected = String(values['rows'] ?? '')
    .split('|')
    .flatMap(text => {
      const matches = names.filter(name => name.toLowerCase().includes(text.toLowerCase()));
      if (matches.length > 0) return matches;
      throw new StartupError(`--rows: no row contains "${text}". Rows:\n${names.join('\n')}`);
    });
  const groups = allGroups
    .map(group => ({ ...group, rows: group.rows.filter(({ name }) => selected.includes(name)) }))
    .filter(({ rows }) => rows.length > 0);
  assertInstalled(groups);
  return { runs, groups };
}

function assertInstalled(groups: readonly Group[]): void {
  for (const { name, programs = [] } of groups.flatMap(({ rows }) => rows)) {
    const missing = programs.find(program => missingProgram(program) !== undefined);
    if (missing === undefined) continue;
    throw new StartupError(
      `the row "${name}" needs ${missing} on the PATH. Install it (see docs/benchmarks/README.md), or select other rows with --rows`,
    );
  }
}

/** Measures the rows, and updates the report after each group. A failed row sets the exit code. */
export async function runGroups(
  name: string,
  { runs, groups, folder = join('results', name) }: Selection,
  render = renderReport,
): Promise<void> {
  const delays = await measureDelays();
  const command = formatCommand('bench');
  const results: RowResult[] = [];
  const interrupted = rejectOnInterrupt();
  for (const group of groups) {
    results.push(...(await runGroup(group, runs, interrupted)));
    await writeReport(folder, { name, command, runs, delays, results }, render);
  }
  if (results.some(({ problem }) => problem !== undefined)) process.exitCode = 1;
  console.log(join(folder, 'report.md'));
}

/** Lets the caller stop its systems and delete their data. A second signal ends the process. */
function rejectOnInterrupt(): Promise<never> {
  const interrupted = new Promise<never>((_, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM'])
      process.once(signal, () => reject(new StartupError(`interrupted by ${signal}`)));
  });
  interrupted.catch(() => undefined);
  return interrupted;
}

/** Each run starts its own systems, because two clusters of one build can differ by a fifth. */
export async function runGroup(
  group: Group,
  runs: number,
  interrupted = new Promise<never>(() => undefined),
): Promise<RowResult[]> {
  const results = group.rows.map(
    ({ name, unit }): RowResult => ({ name, unit, section: group.section, sides: [] }),
  );
  for (let run = 0; run < runs; run += 1) {
    const scope = new TeardownScope();
    let started: Promise<readonly NamedSystem[]> | undefined;
    try {
      for (const [index, row] of group.rows.entries()) {
        const result = results[index] as RowResult;
        if (result.problem !== undefined || run >= (row.schedule.runsMax ?? runs)) continue;
        started ??= group.start(scope);
        const measured = started
          .then(systems => runRow(row, systems, run, scope))
          .then(sides => addRun(result, sides))
          .catch((error: Error) => ({ ...result, sides: [], problem: error.message }));
        results[index] = await Promise.race([interrupted, measured]);
        const time = process.uptime().toFixed(0).padStart(4);
        print(`${time} s, run ${run + 1}: ${row.name}`, formatSummary(results[index]));
      }
    } finally {
      await started?.catch(() => undefined);
      await scope.end();
    }
  }
  return results;
}

const addRun = (result: RowResult, sides: readonly Side[]): RowResult => ({
  ...result,
  sides: sides.map(({ name, runs }, index) => ({
    name,
    runs: [...(result.sides[index]?.runs ?? []), ...runs],
  })),
});

/** Measures one run of a row. The order alternates, because one turn can slow down the next. */
async function runRow(
  row: Row<NamedSystem>,
  systems: readonly NamedSystem[],
  run: number,
  groupScope: TeardownScope,
): Promise<readonly Side[]> {
  const { warmUpMs, turnsPerRun, turnMs, isTogether } = row.schedule;
  const { warmUpCalls = Number.POSITIVE_INFINITY } = row.schedule;
  const scope = new TeardownScope();
  // An interruption does not wait for the row.
  groupScope.teardown(() => scope.end());
  try {
    const sides: { name: string; turn: Turn; samples: Sample[] }[] = [];
    for (const system of systems) {
      const fail = (cause: Error): never => {
        throw new Error(`${system.name}: ${cause.message}`, { cause });
      };
      const prepared = await Promise.resolve(row.prepare(system, scope)).catch(fail);
      if (prepared === undefined) continue;
      const turn: Turn = (...limits) => prepared(...limits).catch(fail);
      sides.push({ name: system.name, turn, samples: [] });
    }
    const runRound = async (
      round: number,
      runTurn: (side: (typeof sides)[number]) => Promise<unknown>,
    ) => {
      const ordered = (run + round) % 2 === 0 ? sides : sides.toReversed();
      if (isTogether) await Promise.all(ordered.map(runTurn));
      else for (const side of ordered) await runTurn(side);
    };
    const warmUpTurns = Math.min(Math.ceil(warmUpMs / warmUpTurnMaxMs), warmUpCalls);
    for (let round = 0; round < warmUpTurns; round += 1) {
      await runRound(round, side => side.turn(warmUpMs / warmUpTurns, warmUpCalls / warmUpTurns));
    }
    for (let round = 0; round < turnsPerRun; round += 1) {
      await runRound(round, async side => side.samples.push(await side.turn(turnMs)));
    }
    return sides.map(({ name, samples }) => ({ name, runs: [samples] }));
  } finally {
    await scope.end();
  }
}
