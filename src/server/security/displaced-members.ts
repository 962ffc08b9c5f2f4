import type { ConditionReport } from '../../common/conditions/condition.ts';
import { describeWrongDirectory } from '../../common/conditions/wrong-directory.ts';
import { getGossipTimeoutMs } from '../../consensus/state/topology.ts';
import type { MonotonicMs } from '../../consensus/state/types.ts';
import type { View } from '../../consensus/view.ts';
import type { PeerSender } from '../../transport/peer/peer-identity.ts';

/** Such a server keeps contacting its peers, so an older sighting no longer describes it. */
const forgetAfterMs = 10_000;

type Sighting = { readonly directoryId: string; readonly atMs: number };

/**
 * Tracks the members that run with another data directory than the registered one. Such a server
 * has no tokens with which to admit a request for its status, so its peers report it.
 */
export class DisplacedMembers {
  readonly #sightings = new Map<string, Sighting>();

  /** Call it for each message of a peer whose certificate is not revoked. */
  record(view: Pick<View, 'config' | 'isKnown'>, sender: PeerSender, atMs: number): void {
    const { from: id, fromDirectoryId: directoryId } = sender;
    if (view.isKnown({ id, directoryId })) return;
    if (view.config?.members.some(member => member.id === id))
      this.#sightings.set(id, { directoryId, atMs });
  }

  listConditions(
    view: Pick<View, 'config' | 'timings' | 'describe'>,
    nowMs: MonotonicMs,
  ): ConditionReport[] {
    for (const [id, { atMs }] of this.#sightings)
      if (nowMs - atMs >= forgetAfterMs) this.#sightings.delete(id);
    if (this.#sightings.size === 0) return [];
    const members = view.config?.members ?? [];
    const timeoutMs = getGossipTimeoutMs(view.timings, members.length);
    const recent = view.describe(nowMs).facts.filter(({ ageMs }) => ageMs <= timeoutMs);
    return (
      members
        .filter(({ id, directoryId }) => {
          const seenId = this.#sightings.get(id)?.directoryId;
          if (seenId === undefined || directoryId === undefined || seenId === directoryId)
            return false;
          // The member itself is fine if only a second process has its name.
          return !recent.some(({ fact }) => fact.directoryId === directoryId);
        })
        // Health names the member already.
        .map(({ id }) => ({ ...describeWrongDirectory(id), isAdvisory: true }))
    );
  }
}
