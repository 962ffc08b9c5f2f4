import { textOf } from '../../common/codec/byte-string.ts';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { type Decision, numberKey, type ServicesState } from '../../machines/services/state.ts';

/** Derives log events from the difference between two states of the services machine. */
export function serviceEvents(before: ServicesState, after: ServicesState): ClusterEvent[] {
  const lost = [...after.nodes.differences(before.nodes)].flatMap(({ key, ...node }) =>
    node.after?.isLost === true && node.before?.isLost === false ? [key] : [],
  );
  return [
    ...lost.map(node => ({ type: 'nodeLost' as const, node })),
    ...endedBetween(before, after),
    ...decisionsSince(before, after).map(decisionEvent),
  ];
}

/** Returns the placement decisions made between two states, oldest first. */
export function decisionsSince(before: ServicesState, after: ServicesState): Decision[] {
  if (after.decided === before.decided) return [];
  return Array.from(
    after.decisions.entries(numberKey(before.decided + 1)),
    ([, decision]) => decision,
  );
}

/** Converts a placement decision to a log event. */
export function decisionEvent(
  decision: Pick<Decision, 'unit' | 'from' | 'to' | 'why' | 'scores'>,
): ClusterEvent {
  const { unit: service, from, to, why, scores } = decision;
  // A decision without scores did not search for a node: the instance stays where it is.
  if (scores.length === 0 && to !== undefined) return { type: 'serviceStays', service, why };
  if (to !== undefined) return { type: 'servicePlaced', service, from, to, why };
  const reasons = scores.map(({ node, why: against }) => `${node}: ${against}`);
  const reason = reasons.join('; ') || 'no server runs services';
  return { type: 'servicePlaced', service, from, to, why: reason };
}

/** Returns events for ended instances, except for those in a move, which is logged separately. */
function endedBetween(before: ServicesState, after: ServicesState): ClusterEvent[] {
  if (after.instances === before.instances) return [];
  const changes = [...after.instances.differences(before.instances)];
  const replaced = new Set(changes.map(change => change.before?.replaces));
  return changes.flatMap(({ before: old, after: now }) => {
    if (old === undefined) return [];
    if (now === undefined) {
      const isMoved = replaced.has(old.id) || old.replaces !== undefined;
      return isMoved || old.node === undefined ? [] : [ended(old, 'it is no longer needed')];
    }
    const hasEnded = now.state === 'failed' || now.state === 'stopped';
    const [how = ''] = textOf(now.message).split('\n');
    return hasEnded && now.state !== old.state ? [ended(now, how)] : [];
  });
}

const ended = ({ unit: service, node }: Instance, why: string): ClusterEvent => ({
  ...{ type: 'serviceEnded', service, node, why },
});
