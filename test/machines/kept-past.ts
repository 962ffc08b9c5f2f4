import type { ByteString } from '../../src/common/codec/byte-string.ts';
import type { Draft } from '../../src/machines/contract/draft.ts';
import type { HistoryLimits } from '../../src/machines/kv/history.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import { oldestRevision } from '../../src/machines/kv/state.ts';
import { Stage } from './stage.ts';

/*
 * Checks history retention by count, size and age. Compaction goes somewhat below a limit, so that
 * it does not run on every write, but must not go far below it.
 */

const name = 'a' as ByteString;
const unbounded: HistoryLimits = { setsMax: 1e9, bytesMax: 1e9, ageMs: 0 };
const writes = 300;

function staged(limits: Partial<HistoryLimits>): Stage {
  const stage = new Stage();
  stage.do(draft => keys.operations.limit.apply(draft, { ...unbounded, ...limits }));
  return stage;
}

const put =
  (value: string) =>
  (draft: Draft): object =>
    keys.operations.put.apply(draft, {
      ...{ key: name, value: value as ByteString, type: 'text/plain' },
      ...{ ttlMs: undefined, lease: undefined, wantsPrevious: false },
    });

/** Checks that the history never exceeds the limit and, once full, never drops below half of it. */
function wrongOf(limit: 'setsMax' | 'bytesMax', max: number): string | undefined {
  const stage = staged({ [limit]: max });
  let wasFull = false;
  for (let write = 1; write <= writes; write += 1) {
    stage.do(put('v'.repeat(write % 50)));
    const { sets, bytes } = stage.keys.history;
    const size = limit === 'setsMax' ? sets.length : bytes;
    wasFull ||= size > 0.9 * max;
    if (size > max) return `history size ${size} exceeds ${limit} of ${max}`;
    if (wasFull && size < 0.5 * max)
      return `history size ${size} is less than half of ${limit} (${max})`;
  }
  return wasFull ? undefined : `${limit} is never reached`;
}

const ageMs = 1000;
const passing = [0, 90, 700, 1, 3000, 400, 300, 200, 500];

/** Checks that revisions within the age limit stay readable, and those 25% older are compacted. */
function wrongOfAge(): string | undefined {
  const stage = staged({ ageMs });
  const madeAtMs = [0];
  for (let write = 1; write <= writes; write += 1) {
    stage.nowMs += passing[write % passing.length] ?? 0;
    const nextMs = keys.due.nextMs(stage.keys);
    if (nextMs !== undefined && nextMs <= stage.nowMs) {
      stage.do(draft => ({ ended: keys.due.end(draft, 1000) }));
    }
    const oldest = oldestRevision(stage.keys);
    const wanted = madeAtMs.findLastIndex(madeMs => madeMs <= stage.nowMs - ageMs);
    if (oldest > Math.max(0, wanted))
      return `revision ${wanted} should be readable, but the oldest is ${oldest}`;
    const next = madeAtMs[oldest + 1] ?? stage.nowMs;
    if (next <= stage.nowMs - 1.25 * ageMs)
      return `revision ${oldest} was retained beyond the age limit`;
    stage.do(put('v'));
    madeAtMs.push(stage.nowMs);
  }
  return undefined;
}

export const checkKeptPast = (): string | undefined =>
  wrongOf('setsMax', 40) ?? wrongOf('bytesMax', 8000) ?? wrongOfAge();
