import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import { runToEnd } from '../../../src/common/steps.ts';
import type { Draft } from '../../../src/machines/contract/draft.ts';
import { QueryRefused } from '../../../src/machines/contract/machine.ts';
import { keys } from '../../../src/machines/kv/machine.ts';
import { followerContext, MachineHarness, readRange } from '../machine-harness.ts';
import { defaultQuery } from './model-assertions.ts';

const { operations, changes } = keys;
const name = 'a' as ByteString;
const fullRange = { start: '' as ByteString, end: '' as ByteString };

const put = (draft: Draft): object =>
  operations.put.apply(draft, {
    key: name,
    value: name,
    type: 'text/plain',
    ttlMs: undefined,
    lease: undefined,
    wantsPrevious: false,
  });
const remove = (draft: Draft): object =>
  runToEnd(operations.delete.apply(draft, { ...fullRange, wantsPrevious: false }));

const revisionCount = 8;

/**
 * Repeatedly creates and deletes a key, and compacts at every possible revision. Retained revisions
 * must be unchanged, and compacted ones must use no memory. Random tests rarely hit these cases.
 */
export function checkCompaction(): string | undefined {
  for (let oldest = 0; oldest <= revisionCount; oldest += 1) {
    const harness = new MachineHarness();
    for (let step = 1; step <= revisionCount; step += 1) harness.do(step % 2 === 1 ? put : remove);
    harness.do(draft => operations.compact.apply(draft, { revision: oldest }));
    const failure = checkRevisions(harness, Math.max(1, oldest)) ?? checkBounds(harness, oldest);
    if (failure !== undefined) return `after compacting to revision ${oldest}: ${failure}`;
    const { deleted, history } = harness.keys;
    const isEmpty = deleted.size === 0 && history.bytes === 0;
    if (oldest === revisionCount && !isEmpty) return 'compacted history still uses memory';
  }
  return undefined;
}

/** Checks that compacted revisions cannot be watched and future ones cannot be compacted. */
function checkBounds(harness: MachineHarness, oldest: number): string | undefined {
  const filter = { ...fullRange, puts: true, deletes: true, withPrevious: true };
  const canWatchFrom = (cursor: number): boolean => {
    try {
      changes.after(harness.keys, { cursor, maxBytes: 1000 }, filter, followerContext);
      return true;
    } catch (error) {
      if (error instanceof QueryRefused) return false;
      throw error;
    }
  };
  if (!canWatchFrom(oldest)) return 'a watch from the oldest retained revision was rejected';
  if (oldest > 0 && canWatchFrom(oldest - 1))
    return 'a watch from a compacted revision was accepted';
  const future = harness.run(draft =>
    operations.compact.apply(draft, { revision: revisionCount + 1 }),
  );
  return future === 'futureRevision' ? undefined : 'compaction to a future revision was accepted';
}

function checkRevisions(harness: MachineHarness, from: number): string | undefined {
  for (let revision = from; revision <= revisionCount; revision += 1) {
    const page = readRange(
      harness.keys,
      { ...defaultQuery, ...fullRange, revision },
      followerContext,
    );
    const itemCount = page?.items.length ?? 0;
    const isCorrect = itemCount === revision % 2 && page?.count === itemCount;
    if (!isCorrect)
      return `revision ${revision} returned ${itemCount} keys and a count of ${page?.count}`;
  }
  return undefined;
}
