import {
  formatRanges,
  intersectRanges,
  type SeqRanges,
  subtractRanges,
} from '../../common/seq-range.ts';
import type { NodeId } from '../../common/types.ts';
import type { JournalInventory } from './journal-inventory.ts';
import { firstRetainedSeq, getJournalState, type JournalSources } from './journal-reader.ts';

/* Decides whether members may leave. See "Deleting journal entries" in docs/internals/protocol.md. */

export type Removal = {
  readonly leaving: readonly NodeId[];
  readonly staying: readonly NodeId[];
  /** Whether the request adds a server too. A member that is down then delays nothing. */
  readonly isReplacement: boolean;
  /** Whether all members leave, after the new servers have downloaded the journal from any of them. */
  readonly replacesAll: boolean;
};

export type MemberArchives = {
  isReachable(id: NodeId): boolean;
  /** With `verifies`, the member first reads its whole archive. Undefined if it does not answer. */
  ask(id: NodeId, verifies: boolean): Promise<JournalInventory | undefined>;
};

type Sources = Pick<JournalSources, 'state' | 'archive'>;
type Answers = ReadonlyMap<NodeId, JournalInventory>;

/** On the leader, returns why the removal may take the last copy of a journal entry, if it may. */
export async function findLastCopies(
  sources: Sources,
  archives: MemberArchives,
  removal: Removal,
): Promise<string | undefined> {
  const { staying, isReplacement } = removal;
  const running = removal.leaving.filter(id => archives.isReachable(id));
  if (removal.replacesAll) return await findIncompleteSource(sources, archives, running);
  const leaving = isReplacement ? running : removal.leaving;
  if (leaving.length === 0) return undefined;
  const known = await askAll(archives, [...leaving, ...staying], false);
  const judge = (answers: Answers, holders = staying) =>
    describeLastCopies(sources, answers, leaving, holders);
  const problem = judge(known);
  // Nothing can be fetched from a member that is down, so a verification would save no entry.
  if (problem !== undefined || running.length === 0) return problem;
  const hasTwoCopies = staying.every(
    (_, at) => judge(known, staying.toSpliced(at, 1)) === undefined,
  );
  if (hasTwoCopies) return undefined;
  const verified = await askAll(archives, staying, true);
  return judge(new Map([...known].filter(([id]) => leaving.includes(id)).concat([...verified])));
}

/** A download leaves out what its source lacks, so each member must have what any of them has. */
async function findIncompleteSource(
  sources: Sources,
  archives: MemberArchives,
  ids: readonly NodeId[],
): Promise<string | undefined> {
  if (ids.length < 2) return undefined;
  const verified = await askAll(archives, ids, true);
  return ids.map(id => describeLastCopies(sources, verified, ids, [id])).find(Boolean);
}

async function askAll(
  archives: MemberArchives,
  ids: readonly NodeId[],
  verifies: boolean,
): Promise<Answers> {
  const answers = new Map<NodeId, JournalInventory>();
  const ask = async (id: NodeId): Promise<void> => {
    const answer = await archives.ask(id, verifies);
    if (answer !== undefined) answers.set(id, answer);
  };
  await Promise.all(ids.filter(id => archives.isReachable(id)).map(ask));
  return answers;
}

function describeLastCopies(
  sources: Sources,
  answers: Answers,
  leaving: readonly NodeId[],
  holders: readonly NodeId[],
): string | undefined {
  const journal = getJournalState(sources.state);
  const archived = {
    firstSeq: Math.max(firstRetainedSeq(sources), journal.expiredBefore),
    lastSeq: Math.max(0, ...[...answers.values()].map(({ archivedSeq }) => archivedSeq)),
  };
  const lacking = holders.reduce<SeqRanges>(
    (ranges, id) => subtractRanges(ranges, answers.get(id)?.readable ?? []),
    subtractRanges([archived], journal.lostRanges),
  );
  for (const id of leaving) {
    const readable = answers.get(id)?.readable;
    const ranges = intersectRanges(lacking, readable ?? lacking);
    if (ranges.length === 0) continue;
    const [holds, remedy] =
      readable === undefined
        ? ['does not answer, and may have', `Start ${id}, so that the others can fetch them`]
        : ['has', 'Try again when every member is up and none reports corruptFiles'];
    return (
      `${id} ${holds} the only copy of journal entries ${formatRanges(ranges)}. ${remedy}. ` +
      `To give them up, run "gossip-raft member remove ${id} --force"`
    );
  }
  return undefined;
}
