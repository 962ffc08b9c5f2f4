import * as fc from 'fast-check';
import type { Entry, WallMs } from '../../../src/consensus/state/types.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { makeLeader, ofType, replica, stepAt } from '../../consensus/fixtures.ts';
import { runProperty } from '../../fixtures/run-property.ts';

/*
 * Runs a series of leaders with arbitrary wall clocks, each inheriting a prefix of the log. Log
 * time must equal the sum of the monotonic time that each leader's surviving entries span.
 */

const day = 24 * 60 * 60 * 1000;

const leader = fc.record({
  /** Number of trailing entries of the previous log that this leader lacks. */
  lacks: fc.nat({ max: 4 }),
  startsAt: fc.double({ min: 1000, max: 1e9, noNaN: true }),
  /** For each proposal, the monotonic time since the previous one and the wall-clock time. */
  proposals: fc.array(
    fc.record({
      passedMs: fc.double({ min: 0, max: 5000, noNaN: true }),
      wallMs: fc.integer({ min: 1, max: 1000 * day }),
    }),
    { maxLength: 5 },
  ),
});
type Leader = typeof leader extends fc.Arbitrary<infer T> ? T : never;
/** An entry and the leader's monotonic time when it was appended. */
type TimedEntry = { readonly entry: Entry; readonly atMs: number };

const payload = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] });

function runTerm(
  before: readonly TimedEntry[],
  { lacks, startsAt, proposals }: Leader,
): TimedEntry[] {
  const retainedEntries = before.slice(0, Math.max(0, before.length - lacks));
  const terms = retainedEntries.map(({ entry }) => entry.term);
  const term = before.at(-1)?.entry.term ?? 0;
  const wallMs = retainedEntries.at(-1)?.entry.wallMs ?? 1;
  const server = replica({ term, terms, wallMs });
  const timedEntries = [...retainedEntries];
  makeLeader(server, startsAt);
  const [noop] = server.log.tail.slice(-1);
  if (noop !== undefined) timedEntries.push({ entry: noop, atMs: startsAt });
  let atMs = startsAt;
  proposals.forEach(({ passedMs, wallMs: proposalWallMs }, id) => {
    atMs += passedMs;
    const event = { proposals: [{ id, payload }], wallMs: proposalWallMs as WallMs };
    const effects = stepAt(server, atMs, { type: 'propose', ...event });
    for (const { entries } of ofType(effects, 'append')) {
      timedEntries.push(...entries.map(entry => ({ entry, atMs })));
    }
  });
  return timedEntries;
}

function findTimeMismatch(timedEntries: readonly TimedEntry[]): string | undefined {
  const state = createReplicatedState();
  const startByTerm = new Map<number, number>();
  const elapsedByTerm = new Map<number, number>();
  for (const { entry, atMs } of timedEntries) {
    applyEntry(state, entry);
    if (entry.kind === 'command') {
      if (!startByTerm.has(entry.term)) startByTerm.set(entry.term, atMs);
      elapsedByTerm.set(entry.term, Math.floor(atMs - (startByTerm.get(entry.term) ?? atMs)));
    }
    const expectedMs = [...elapsedByTerm.values()].reduce((sum, passedMs) => sum + passedMs, 0);
    const { nowMs } = state.clock;
    if (nowMs === expectedMs) continue;
    return `log time is ${nowMs} at entry ${entry.term}.${entry.index}, expected ${expectedMs}`;
  }
  return undefined;
}

/** Returns the first deviation from the expected log time, if any. */
export async function checkLogTime(runs: number): Promise<string | undefined> {
  let failure: string | undefined;
  const property = fc.property(fc.array(leader, { maxLength: 6 }), leaders => {
    const mismatch = findTimeMismatch(leaders.reduce<readonly TimedEntry[]>(runTerm, []));
    failure = mismatch ?? failure;
    return mismatch === undefined;
  });
  const report = await runProperty(property, runs);
  return failure ?? report;
}
