import { styleText } from 'node:util';
import { Presets, SingleBar } from 'cli-progress';
import { runSeed, shrinkFaultPlan } from '../../simulation/run-seed.ts';
import { runSeeds, seedRange } from '../../simulation/run-seeds.ts';
import { createTotals, type SimulationTotals } from '../../simulation/totals.ts';

const print = (text: string): void => {
  process.stdout.write(`${text}\n`);
};

/** `gossip-raft simulate`: runs many seeds and prints a summary, or one seed with a full trace. */
export function simulate(options: {
  readonly seeds: number;
  readonly from: number;
  readonly seed?: number;
}): Promise<void> {
  return options.seed === undefined
    ? simulateMany(options.from, options.seeds)
    : replaySeed(options.seed);
}

async function simulateMany(from: number, count: number): Promise<void> {
  const progressBar = new SingleBar(
    { format: '{bar} {value}/{total} seeds, {events} events, {duration_formatted}' },
    Presets.shades_classic,
  );
  const totals = createTotals();
  const startedAt = performance.now();
  progressBar.start(count, 0, { events: 0 });
  const failures: { readonly seed: number; readonly violation: string }[] = [];
  await runSeeds(seedRange({ from, count }), (seed, outcome) => {
    if (outcome.type === 'failed') failures.push({ seed, violation: outcome.violation });
    else totals.add(outcome.report);
    progressBar.update(totals.seeds, { events: totals.events });
    return failures.length === 0;
  });
  progressBar.stop();
  printSummary(totals, (performance.now() - startedAt) / 1000);
  for (const { seed, violation } of failures) await printFailure(seed, violation);
}

function printSummary(totals: SimulationTotals, seconds: number): void {
  const eventsPerSecond = Math.round(totals.events / seconds).toLocaleString('en');
  print(
    `\n${totals.seeds} seeds, ${totals.events.toLocaleString('en')} events, ${eventsPerSecond} events/s`,
  );
  print(
    `${totals.committed.toLocaleString('en')} entries committed, ` +
      `${totals.acked.toLocaleString('en')} batches acknowledged, ` +
      `${totals.keyOperations.toLocaleString('en')} key reads and writes checked, ` +
      `${Math.round(totals.virtualMs / 60_000).toLocaleString('en')} minutes of cluster time`,
  );
  print(
    `${totals.sent.toLocaleString('en')} messages, ${totals.lost.toLocaleString('en')} lost, ` +
      `${totals.duplicated.toLocaleString('en')} repeated\n`,
  );
  for (const [name, count] of totals.coverage.sorted())
    print(`${String(count).padStart(10)}  ${name}`);
}

async function printFailure(seed: number, violation: string): Promise<void> {
  print(styleText('red', `\nseed ${seed}: ${violation}`));
  const { options, plan, planned, violation: shrunk } = await shrinkFaultPlan(seed, violation);
  print(`options ${JSON.stringify(options)}`);
  print(`${plan.length} of ${planned} faults reproduce the failure (${shrunk}):`);
  for (const fault of plan) print(`  ${JSON.stringify(fault)}`);
  print(`replay with a full trace: npm run simulate -- --seed ${seed}`);
  process.exitCode = 1;
}

async function replaySeed(seed: number): Promise<void> {
  const outcome = await runSeed(seed, undefined, print);
  if (outcome.type === 'passed') {
    print(`seed ${seed} passed: ${outcome.report.events} events`);
    return;
  }
  print(styleText('red', `seed ${seed}: ${outcome.violation}`));
  process.exitCode = 1;
}
