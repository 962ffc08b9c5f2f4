import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { missingProgram } from '../../fixtures/installed-programs.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { print } from '../measure.ts';
import { measureDelays } from './delays.ts';
import { formatSummary, type RowResult, renderReport, type Side } from './report.ts';
import type { Group, NamedSystem, Row, Sample, Turn } from './row.ts';

/** The warm-up alternates too, because a server that has been idle for long is slow at first. */
const warmUpTurnMaxMs = 3000;

export type Selection = { readonly runs: number; readonly groups: readonly Group[] };

/** Parses `--runs`, `--rows` and the given flags, and drops the rows that are not selected. */
export function parseSelection(
  args: string[],
  allGroups: readonly Group[],
  flagNames: readonly string[] = [],
): Selection & { readonly flags: readonly string[] } {
  const values = parseOptions(args, {
    runs: { type: 'string' },
    // An alias of `--runs`.
    rounds: { type: 'string' },
    rows: { type: 'string' },
    ...Object.fromEntries(flagNames.map(name => [name, { type: 'boolean' }])),
  });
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
  return { runs, groups, flags: flagNames.filter(name => values[name] === true) };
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

function parseOptions(
  args: string[],
  options: ParseArgsConfig['options'],
): Record<string, unknown> {
  try {
    return parseArgs({ args, options }).values;
  } catch (error) {
    const names = Object.keys(options ?? {}).map(name => `--${name}`);
    throw new StartupError(`${(error as Error).message}\nOptions: ${names.join(', ')}`);
  }
}

/** Measures the rows, and updates `results/NAME` after each group. A failed row sets the exit code. */
export async function runGroups(
  name: string,
  { runs, groups }: Selection,
  render = renderReport,
): Promise<void> {
  const folder = join('results', name);
  mkdirSync(folder, { recursive: true });
  const delays = await measureDelays();
  const command = `npm run bench -- ${process.argv.slice(2).map(quote).join(' ')}`;
  const results: RowResult[] = [];
  const interrupted = rejectOnInterrupt();
  for (const group of groups) {
    results.push(...(await runGroup(group, runs, interrupted)));
    writeFileSync(join(folder, 'results.json'), `${JSON.stringify({ command, results })}\n`);
    writeFileSync(join(folder, 'report.md'), render({ name, command, runs, delays, results }));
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

const quote = (arg: string): string => (/^[\w-]+$/.test(arg) ? arg : `'${arg}'`);

/** Each run starts its own systems, because two clusters of one build can differ by a fifth. */
async function runGroup(
  group: Group,
  runs: number,
  interrupted: Promise<never>,
): Promise<RowResult[]> {
  const results = group.rows.map(({ name, unit }): RowResult => ({ name, unit, sides: [] }));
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
      const turn: Turn = durationMs => prepared(durationMs).catch(fail);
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
    const warmUpTurns = Math.ceil(warmUpMs / warmUpTurnMaxMs);
    for (let round = 0; round < warmUpTurns; round += 1) {
      await runRound(round, side => side.turn(warmUpMs / warmUpTurns));
    }
    for (let round = 0; round < turnsPerRun; round += 1) {
      await runRound(round, async side => side.samples.push(await side.turn(turnMs)));
    }
    return sides.map(({ name, samples }) => ({ name, runs: [samples] }));
  } finally {
    await scope.end();
  }
}
