import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { print } from '../measure.ts';
import { measureDelays } from './delays.ts';
import { formatSummary, type RowResult, renderReport, type Side } from './report.ts';
import type { Group, NamedSystem, Row, Sample, Turn } from './row.ts';

export type Selection = { readonly runs: number; readonly groups: readonly Group[] };

/** Parses `--runs`, `--rows` and the given flags, and drops the rows that are not selected. */
export function parseSelection(
  args: string[],
  allGroups: readonly Group[],
  flagNames: readonly string[] = [],
): Selection & { readonly flags: readonly string[] } {
  const values = parseOptions(args, {
    runs: { type: 'string' },
    rows: { type: 'string' },
    ...Object.fromEntries(flagNames.map(name => [name, { type: 'boolean' }])),
  });
  const runs = Number(values['runs'] ?? 3);
  if (!(Number.isInteger(runs) && runs > 0))
    throw new StartupError(`--runs ${values['runs']}: expected a positive integer`);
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
  return { runs, groups, flags: flagNames.filter(name => values[name] === true) };
}

function parseOptions(
  args: string[],
  options: ParseArgsConfig['options'],
): Record<string, unknown> {
  try {
    return parseArgs({ args, options }).values;
  } catch (error) {
    throw new StartupError((error as Error).message);
  }
}

/** Measures the rows, and updates `results/NAME` after each. A failed row sets the exit code. */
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
  const onResult = (result: RowResult): void => {
    results.push(result);
    print(`${process.uptime().toFixed(0).padStart(3)} s ${result.name}`, formatSummary(result));
    if (result.problem !== undefined) process.exitCode = 1;
    writeFileSync(join(folder, 'results.json'), `${JSON.stringify({ command, results })}\n`);
  };
  for (const group of groups) await runGroup(group, runs, onResult);
  writeFileSync(join(folder, 'report.md'), render({ name, command, runs, delays, results }));
  console.log(join(folder, 'report.md'));
}

const quote = (arg: string): string => (/^[\w-]+$/.test(arg) ? arg : `'${arg}'`);

async function runGroup(
  group: Group,
  runs: number,
  onResult: (result: RowResult) => void,
): Promise<void> {
  const scope = new TeardownScope();
  const started = group.start(scope);
  try {
    for (const row of group.rows) {
      const { name, unit } = row;
      try {
        onResult({ name, unit, sides: await runRow(row, await started, runs) });
      } catch (error) {
        onResult({ name, unit, sides: [], problem: (error as Error).message });
      }
    }
  } finally {
    await scope.end();
  }
}

async function runRow(
  row: Row<NamedSystem>,
  systems: readonly NamedSystem[],
  requestedRuns: number,
): Promise<readonly Side[]> {
  const { warmUpMs, turnsPerRun, turnMs, runsMax = requestedRuns } = row.schedule;
  const runs = Math.min(requestedRuns, runsMax);
  const scope = new TeardownScope();
  try {
    const sides: { name: string; turn: Turn; runs: Sample[][] }[] = [];
    for (const system of systems) {
      const fail = (cause: Error): never => {
        throw new Error(`${system.name}: ${cause.message}`, { cause });
      };
      const prepared = await Promise.resolve(row.prepare(system, scope)).catch(fail);
      if (prepared === undefined) continue;
      const turn: Turn = durationMs => prepared(durationMs).catch(fail);
      if (warmUpMs > 0) await turn(warmUpMs);
      sides.push({ name: system.name, turn, runs: Array.from({ length: runs }, () => []) });
    }
    for (let round = 0; round < runs * turnsPerRun; round += 1) {
      // The order alternates, because one turn's deferred work can slow down the next.
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
        side.runs[Math.floor(round / turnsPerRun)]?.push(await side.turn(turnMs));
      }
    }
    return sides.map(side => ({ name: side.name, runs: side.runs }));
  } finally {
    await scope.end();
  }
}
