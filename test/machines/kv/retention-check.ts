import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import type { Draft } from '../../../src/machines/contract/draft.ts';
import type { HistoryLimits } from '../../../src/machines/kv/history.ts';
import { keys } from '../../../src/machines/kv/machine.ts';
import { oldestRevision } from '../../../src/machines/kv/state.ts';
import { MachineHarness } from '../machine-harness.ts';

/*
 * Checks history retention by count, size and age. Compaction goes somewhat below a limit, so that
 * it does not run on every write, but must not go far below it.
 */

const name = 'a' as ByteString;
const unboundedLimits: HistoryLimits = { setsMax: 1e9, bytesMax: 1e9, ageMs: 0 };
const writes = 300;

function createHarness(limits: Partial<HistoryLimits>): MachineHarness {
  const harness = new MachineHarness();
  harness.do(draft => keys.operations.limit.apply(draft, { ...unboundedLimits, ...limits }));
  return harness;
}

const put =
  (value: string) =>
  (draft: Draft): object =>
    keys.operations.put.apply(draft, {
      ...{ key: name, value: value as ByteString, type: 'text/plain' },
      ...{ ttlMs: undefined, lease: undefined, wantsPrevious: false },
    });

/** Checks that the history never exceeds the limit and, once full, never drops below half of it. */
function checkLimit(limit: 'setsMax' | 'bytesMax', max: number): string | undefined {
  const harness = createHarness({ [limit]: max });
  let wasFull = false;
  for (let write = 1; write <= writes; write += 1) {
    harness.do(put('v'.repeat(write % 50)));
    const { changeSets, bytes } = harness.keys.history;
    const size = limit === 'setsMax' ? changeSets.length : bytes;
    wasFull ||= size > 0.9 * max;
    if (size > max) return `history size ${size} exceeds ${limit} of ${max}`;
    if (wasFull && size < 0.5 * max)
      return `history size ${size} is less than half of ${limit} (${max})`;
  }
  return wasFull ? undefined : `${limit} is never reached`;
}

const ageMs = 1000;
const delaysMs = [0, 90, 700, 1, 3000, 400, 300, 200, 500];

/** Checks that revisions within the age limit stay readable, and those 25% older are compacted. */
function checkAgeLimit(): string | undefined {
  const harness = createHarness({ ageMs });
  const createdAtMs = [0];
  for (let write = 1; write <= writes; write += 1) {
    harness.nowMs += delaysMs[write % delaysMs.length] ?? 0;
    const nextMs = keys.timerRule.nextMs(harness.keys);
    if (nextMs !== undefined && nextMs <= harness.nowMs) {
      harness.do(draft => ({ ended: keys.timerRule.fire(draft, 1000) }));
    }
    const oldest = oldestRevision(harness.keys);
    const requiredRevision = createdAtMs.findLastIndex(atMs => atMs <= harness.nowMs - ageMs);
    if (oldest > Math.max(0, requiredRevision))
      return `revision ${requiredRevision} should be readable, but the oldest is ${oldest}`;
    const nextCreatedAtMs = createdAtMs[oldest + 1] ?? harness.nowMs;
    if (nextCreatedAtMs <= harness.nowMs - 1.25 * ageMs)
      return `revision ${oldest} was retained beyond the age limit`;
    harness.do(put('v'));
    createdAtMs.push(harness.nowMs);
  }
  return undefined;
}

export const checkHistoryRetention = (): string | undefined =>
  checkLimit('setsMax', 40) ?? checkLimit('bytesMax', 8000) ?? checkAgeLimit();
