import { featureLevels } from '../../common/feature-levels.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import { runToEnd } from '../../common/steps.ts';
import { isHole } from '../../formats/journal-batch.ts';
import { lostRangesMax } from '../../machines/journal/declare-lost.ts';
import { skipUnused } from '../../machines/journal/histories.ts';
import { withoutLost } from '../../machines/journal/lost-ranges.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { raiseLevel } from '../../machines/runtime/apply/raise-level.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import {
  applyLeaderOperations,
  type ReplicatedState,
} from '../../machines/runtime/replicated-state.ts';
import { firstRetainedSeq, getJournalState, type JournalSources } from './journal-reader.ts';
import type { JournalChunk } from './scan-journal.ts';
import { commitStart, hasCommittedStart } from './start-levels.ts';
import { StreamEnds } from './stream-ends.ts';

/* A server's files can reflect trims that its log lacks. `recover` must not continue without them. */

type Sources = Pick<JournalSources, 'state' | 'archive'>;
type Chunks = AsyncIterable<JournalChunk> | Iterable<JournalChunk>;

/** The loss that covers every hole of a directory. */
export type LaterHoles = {
  readonly ranges: readonly SeqRange[];
  /** The intact entries in the ranges, if there were too many holes to give each its own. */
  readonly intactCount: number;
};

/**
 * Returns undefined unless a later state than `state` may have made a hole. A hole has no stream,
 * so the result then covers all of them.
 */
export async function findLaterHoles(
  state: ReplicatedState,
  chunks: Chunks,
  hasReachedHolesState: boolean,
): Promise<LaterHoles | undefined> {
  const journal = getJournalState(state);
  const edges = await listEdges(journal, chunks);
  if (edges.length === 0) return undefined;
  // Release 0.10.0 names no state, and neither does a directory that has lost its metadata.
  const ends = new StreamEnds(journal, journal, { first: 1, last: journal.lastSeq });
  if (hasReachedHolesState && ends.findInHoles(edges) === undefined) return undefined;
  return joinNearest(edges, Math.max(1, lostRangesMax - journal.lostRanges.length));
}

/** Returns the start of the journal if only a later state has trimmed or expired the entries before it. */
export function findLaterStart(sources: Sources): number | undefined {
  const { firstSeq, expiredBefore, lastSeq } = getJournalState(sources.state);
  const before = Math.min(sources.archive.committedBefore, lastSeq + 1);
  return before > Math.max(firstSeq, expiredBefore) ? before : undefined;
}

/**
 * Records as expired the entries that an old release has dropped before `before`. A new cluster
 * raises its level at once, so `JournalStart` has no chance to.
 */
export function recordOldStart(state: ReplicatedState, before: number): void {
  const { firstSeq, expiredBefore } = getJournalState(state);
  if (hasCommittedStart(state) || before <= Math.max(firstSeq, expiredBefore)) return;
  commitStart(state);
  apply(state, [{ op: 'journal.expire', before }]);
}

/** Changes the state so that every reader that may need one of the deleted entries fails. */
export function recordLaterTrims(sources: Sources, holes: LaterHoles | undefined): void {
  const { state } = sources;
  const before = findLaterStart(sources);
  recordOldStart(state, firstRetainedSeq(sources));
  if (before !== undefined) apply(state, [{ op: 'journal.trim', before }]);
  if (holes === undefined) return;
  raiseLevel(state, { type: 'raiseLevel', level: featureLevels.lostRanges });
  apply(
    state,
    holes.ranges.map(range => ({ op: 'journal.declareLost', ...range })),
  );
  if (holes.ranges.some(range => withoutLost(getJournalState(state), range).length > 0))
    throw new Error(`the journal cannot record more than ${lostRangesMax} lost ranges`);
}

function apply(state: ReplicatedState, operations: readonly Operation[]): void {
  const { term, wallMs } = state.clock;
  const entry = { index: state.appliedIndex, term, wallMs, payload: new Uint8Array() };
  runToEnd(applyLeaderOperations(state, { ...entry, kind: 'command' }, operations));
}

/** Lists the first number of each run of holes and the number after it, as `listHoleEdges` does. */
async function listEdges(journal: JournalState, chunks: Chunks): Promise<number[]> {
  const edges: number[] = [];
  for await (const chunk of chunks) {
    if (chunk.type !== 'batch' || !isHole(chunk.batch)) continue;
    const { firstSeq, count } = chunk.batch;
    const hole = { firstSeq: skipUnused(journal, firstSeq), lastSeq: firstSeq + count - 1 };
    for (const part of withoutLost(journal, hole)) {
      if (edges.at(-1) === part.firstSeq) edges.pop();
      else edges.push(part.firstSeq);
      edges.push(part.lastSeq + 1);
    }
  }
  return edges;
}

/** Joins the holes with the fewest entries between them, until at most `rangesMax` remain. */
function joinNearest(edges: readonly number[], rangesMax: number): LaterHoles {
  const edge = (at: number): number => edges[at] ?? 0;
  const countBefore = (start: number): number => edge(start) - edge(start - 1);
  const laterStarts = Array.from({ length: edges.length / 2 - 1 }, (_, hole) => 2 * hole + 2);
  laterStarts.sort((a, b) => countBefore(b) - countBefore(a));
  const joined = laterStarts.splice(rangesMax - 1);
  const starts = [0, ...laterStarts.sort((a, b) => a - b)];
  return {
    ranges: starts.map((start, at) => ({
      firstSeq: edge(start),
      lastSeq: edge((starts[at + 1] ?? edges.length) - 1) - 1,
    })),
    intactCount: joined.reduce((sum, start) => sum + countBefore(start), 0),
  };
}
