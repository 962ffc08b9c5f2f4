/*
 * `npm run seeds [-- COUNT]` chooses cheap seeds for the gate, so that COUNT of them (default: 3)
 * reach each required counter. The choice depends only on the code.
 */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { seedRange } from '../../src/simulation/run-seeds.ts';
import { findFailures, gateSeedsPath, requiredCoverage } from './fixed-seeds.ts';

type Candidate = { readonly seed: number; readonly events: number; readonly counters: string[] };

const seedsPerCounter = Number(process.argv[2] ?? 3);
assert(
  Number.isInteger(seedsPerCounter) && seedsPerCounter > 0,
  'COUNT must be a positive integer',
);

const seedsPerRound = 50;
const roundsMax = 30;

const listMissing = (candidates: readonly Candidate[]): string[] =>
  requiredCoverage.filter(
    name => candidates.filter(({ counters }) => counters.includes(name)).length < seedsPerCounter,
  );

/** Runs seeds in rounds until they reach every counter often enough. */
async function findCandidates(): Promise<Candidate[]> {
  const candidates: Candidate[] = [];
  for (let round = 0; round < roundsMax; round += 1) {
    const seeds = seedRange({ from: 1 + round * seedsPerRound, count: seedsPerRound });
    const failures = await findFailures(seeds, ({ events, coverage }, seed) => {
      const counters = requiredCoverage.filter(name => coverage.count(name) > 0);
      candidates.push({ seed, events, counters });
    });
    assert.deepEqual(failures, []);
    const missing = listMissing(candidates);
    if (missing.length === 0) return candidates.sort((a, b) => a.seed - b.seed);
    process.stdout.write(
      `after ${candidates.length} seeds, too few reach: ${missing.join(', ')}\n`,
    );
  }
  throw new Error('these counters are too rare; make their situations more likely');
}

/** Greedy set cover: repeatedly takes the seed with the most missing counters per event. */
function choose(candidates: readonly Candidate[]): Candidate[] {
  const chosen: Candidate[] = [];
  for (let missing = listMissing(chosen); missing.length > 0; missing = listMissing(chosen)) {
    const rate = ({ counters, events }: Candidate): number =>
      counters.filter(name => missing.includes(name)).length / events;
    const remaining = candidates.filter(candidate => !chosen.includes(candidate));
    chosen.push(remaining.reduce((best, next) => (rate(next) > rate(best) ? next : best)));
  }
  return chosen;
}

// The longest seeds go first, so that no core is idle for long at the end.
const gateSeeds = choose(await findCandidates()).sort((a, b) => b.events - a.events);
writeFileSync(gateSeedsPath, gateSeeds.map(({ seed }) => `${seed}\n`).join(''));
process.stdout.write(`wrote ${gateSeeds.length} seeds to ${gateSeedsPath}\n`);
