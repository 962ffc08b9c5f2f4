import { mebibyte } from '../../../common/types.ts';
import type { States } from '../../../machines/contract/draft.ts';
import { getLeasesState } from '../../../machines/etcd/leases.ts';
import { getKeysState } from '../../../machines/etcd/state.ts';
import { toKeyRange } from '../../../machines/kv/reserved.ts';
import { type KeyEntry, scanKeys } from '../../../machines/kv/select.ts';
import { newestRevision, oldestRevision } from '../../../machines/kv/state.ts';
import { changesAfter } from '../../../machines/runtime/query.ts';
import type { Call, ResponseStream } from '../../core/call.ts';
import { toKeyValue } from '../../wire/key-value.ts';
import { type Bytes, encode } from '../../wire/messages.ts';
import { etcdSchema } from '../../wire/schema.ts';
import type { StreamServices } from '../method-rule.ts';
import { noQueryContext } from '../watch-hub.ts';
import { ChangeWaiter, toFilter } from './change-waiter.ts';
import { Queue } from './queue.ts';
import { boundsOf } from './steps.ts';

const leaderResponse = etcdSchema.lookupType('v3electionpb.LeaderResponse');
const pageMaxBytes = mebibyte / 2;

/**
 * Sends the current leader of an election, then each later leader and value. It reads them from the
 * key history. If that has been compacted, it continues with the current leader.
 */
export async function observe(
  { member, hub }: StreamServices,
  { name }: { readonly name: Bytes },
  responses: ResponseStream,
  { caller }: Call,
): Promise<void> {
  const queue = new Queue(name);
  await caller.admit(queue.rule);
  await member.linearize();
  const waiter = new ChangeWaiter(hub, responses, caller, queue.rule);
  let leader: KeyEntry | undefined;
  const sendIfNew = async (
    states: States,
    revision: number,
    isContinuous: boolean,
  ): Promise<void> => {
    const keys = getKeysState(states);
    const previous = leader;
    // A leader stays first while its key exists, unless an import compacts and adds older keys.
    const range = isContinuous && previous && toKeyRange(boundsOf(previous[0]));
    [leader] = range ? scanKeys(keys, range, revision) : [];
    if (leader === undefined || leader[1].createRevision !== previous?.[1].createRevision)
      leader = queue.findFirst(keys, revision);
    if (leader === undefined || isSameVersion(leader, previous)) return;
    while (!responses.hasRoomFor(leader[1].value.length)) {
      await responses.drained();
      if (!waiter.isActive()) return;
    }
    const kv = toKeyValue(...leader, getLeasesState(states).aliases);
    responses.send([encode(leaderResponse, { header: member.header(revision), kv })]);
  };
  /** Sends the leaders of one page of changes, and returns the last revision that it covered. */
  const sendPage = async (states: States, after: number): Promise<number> => {
    const keys = getKeysState(states);
    const isCompacted = after < oldestRevision(keys);
    const { revisions, through } = isCompacted
      ? { revisions: [newestRevision(keys)], through: newestRevision(keys) }
      : listRevisions(states, queue, after);
    for (const revision of revisions) {
      await queue.whenScanIsDue(keys);
      if (!waiter.isActive()) break;
      await sendIfNew(states, revision, !isCompacted);
      if (responses.isFull) return revision;
    }
    return through;
  };
  // The cursor starts before the history, so that the first response is the current leader. This
  // loop holds no state while it waits, which would keep deleted values in memory.
  for (let cursor = -1; waiter.isActive(); await responses.drained()) {
    if (cursor < member.revision) cursor = await sendPage(member.states, cursor);
    else cursor = Math.max(cursor, await waiter.wait(queue.bounds));
  }
}

/** Returns one page of the revisions after `cursor` that changed the queue. */
function listRevisions(states: States, { bounds }: Queue, cursor: number) {
  const from = { cursor, maxBytes: pageMaxBytes };
  const { changes, through } = changesAfter(states, 'keys', from, toFilter(bounds), noQueryContext);
  return { revisions: new Set(changes.map(({ revision }) => revision)), through };
}

const isSameVersion = ([key, { modRevision }]: KeyEntry, other: KeyEntry | undefined): boolean =>
  key === other?.[0] && modRevision === other[1].modRevision;
