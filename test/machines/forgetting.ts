import type { ByteString } from '../../src/common/codec/byte-string.ts';
import type { Draft } from '../../src/machines/contract/draft.ts';
import { QueryRefused } from '../../src/machines/contract/machine.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import { plain } from './keys-check.ts';
import { blindView, Stage } from './stage.ts';

const { operations, queries, changes } = keys;
const name = 'a' as ByteString;
const all = { start: '' as ByteString, end: '' as ByteString };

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
  operations.delete.apply(draft, { ...all, wantsPrevious: false });

const turns = 8;

/**
 * Repeatedly creates and deletes a key, and compacts at every possible revision. Retained revisions
 * must be unchanged, and compacted ones must use no memory. Random tests rarely hit these cases.
 */
export function checkForgetting(): string | undefined {
  for (let oldest = 0; oldest <= turns; oldest += 1) {
    const stage = new Stage();
    for (let turn = 1; turn <= turns; turn += 1) stage.do(turn % 2 === 1 ? put : remove);
    stage.do(draft => operations.compact.apply(draft, { revision: oldest }));
    const wrong = wrongRevision(stage, Math.max(1, oldest)) ?? wrongBounds(stage, oldest);
    if (wrong !== undefined) return `after compacting to revision ${oldest}: ${wrong}`;
    const { deleted, history } = stage.keys;
    const isEmpty = deleted.size === 0 && history.bytes === 0;
    if (oldest === turns && !isEmpty) return 'compacted history still uses memory';
  }
  return undefined;
}

/** Checks that compacted revisions cannot be watched and future ones cannot be compacted. */
function wrongBounds(stage: Stage, oldest: number): string | undefined {
  const filter = { ...all, puts: true, deletes: true, withPrevious: true };
  const after = (place: number): boolean => {
    try {
      changes.after(stage.keys, { place, maxBytes: 1000 }, filter, blindView);
      return true;
    } catch (error) {
      if (error instanceof QueryRefused) return false;
      throw error;
    }
  };
  if (!after(oldest)) return 'a watch from the oldest retained revision was rejected';
  if (oldest > 0 && after(oldest - 1)) return 'a watch from a compacted revision was accepted';
  const future = stage.run(draft => operations.compact.apply(draft, { revision: turns + 1 }));
  return future === 'futureRevision' ? undefined : 'compaction to a future revision was accepted';
}

function wrongRevision(stage: Stage, from: number): string | undefined {
  for (let revision = from; revision <= turns; revision += 1) {
    const page = queries.range.answer?.(stage.keys, { ...plain, ...all, revision }, blindView);
    const shown = page?.items.length ?? 0;
    const isRight = shown === revision % 2 && page?.count === shown;
    if (!isRight)
      return `revision ${revision} returned ${shown} keys and a count of ${page?.count}`;
  }
  return undefined;
}
