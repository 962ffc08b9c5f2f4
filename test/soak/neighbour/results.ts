import type { NeighbourReport } from './neighbour-thread.ts';
import { findLongest, type Pause } from './pause.ts';

/** Half of the election timeout. */
export const pauseMaxMs = 500;
const costRefusal = /transactionMaxCost|request is too large/;

export type PhaseResult = {
  readonly title: string;
  readonly outcomes: readonly string[];
  /** What the outcome must contain. A row that fails when it comes alone proves nothing. */
  readonly expectedOutcome: string | undefined;
  /** The longest pause of each process. */
  readonly pauses: readonly Pause[];
  readonly elections: number;
  readonly deaths: readonly string[];
  readonly neighbour: NeighbourReport;
};

export function getP99Ms({ latenciesMs }: NeighbourReport): number {
  const sorted = latenciesMs.toSorted((a, b) => a - b);
  return Math.ceil(sorted[Math.ceil(0.99 * sorted.length) - 1] ?? 0);
}

function tally(items: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const item of items) {
    const name = items.length === 1 ? item : item.replaceAll(/\d+/g, 'N').slice(0, 40);
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  return [...counts].map(([name, count]) => `${count} ${name}`).join(', ');
}

export function findProblems(result: PhaseResult): string[] {
  const { outcomes, expectedOutcome, elections, deaths, neighbour } = result;
  const { lostLeases, repeatedJobs } = neighbour;
  const isExpected = (outcome: string): boolean =>
    costRefusal.test(outcome) ||
    (expectedOutcome === 'ok' ? outcome === 'ok' : outcome.includes(expectedOutcome ?? ''));
  return [
    !outcomes.every(isExpected) && `expected ${expectedOutcome}, got ${tally(outcomes)}`,
    elections > 0 && `${elections} elections`,
    ...deaths,
    lostLeases > 0 && `the second client lost ${lostLeases} leases`,
    repeatedJobs > 0 && `the second client repeated ${repeatedJobs} jobs`,
  ].filter(problem => problem !== false);
}

/** Lists the delays that a run reports without failing. */
export function findDelays({ pauses, neighbour: { failures } }: PhaseResult): string[] {
  const { cpuMs, collectingPercent } = findLongest(pauses);
  return [
    cpuMs > pauseMaxMs && `a pause of ${cpuMs} ms, ${collectingPercent}% of it garbage collection`,
    failures.length > 0 && `the second client's calls failed: ${tally(failures)}`,
  ].filter(delay => delay !== false);
}

export function formatResult(result: PhaseResult, idleP99Ms: number): string {
  const { title, outcomes, pauses, elections, deaths, neighbour } = result;
  return [
    `${findProblems(result).length === 0 ? 'ok  ' : 'FAIL'} ${title.padEnd(52)}`,
    `pauses ${pauses.map(({ cpuMs }) => String(cpuMs || '<20').padStart(4)).join(' ')}`,
    `elections ${elections}`,
    `deaths ${deaths.length}`,
    `failed ${neighbour.failures.length}`,
    `lost ${neighbour.lostLeases}`,
    `repeated ${neighbour.repeatedJobs}`,
    `p99 ${getP99Ms(neighbour)} ms (idle ${idleP99Ms})`,
    tally(outcomes),
  ].join(' | ');
}
