import type { HostContext } from '../core/host-context.ts';

/**
 * Returns a periodic check for whether any member lacks disk space. A follower refuses the entries
 * that exceed its room, so it can be blocked although its disk is not full. It therefore also counts
 * if it reports limited room and still lacks entries that were committed at the previous check.
 */
export function createRoomWatch({ host }: Pick<HostContext, 'host'>): () => boolean {
  let checkedCommitIndex = 0;
  return () => {
    const [view, dueIndex] = [host.view(), checkedCommitIndex];
    checkedCommitIndex = view.commit.index;
    return view
      .memberFacts()
      .some(
        ({ diskRoom, durable }) =>
          diskRoom !== undefined && (diskRoom.roomBytes === 0 || durable.index < dueIndex),
      );
  };
}
