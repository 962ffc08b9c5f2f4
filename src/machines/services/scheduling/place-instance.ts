import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Fleet, PlacementHints } from '../fleet.ts';
import type { DesiredUnit } from '../fleet-view.ts';
import { encodeMessage, type Instance } from '../instance.ts';
import { getWording } from '../wording.ts';
import { explainRejection, isExplainedBy, waitForPreviousInstance } from './placement.ts';

/** Assigns an idle instance to the best node, or leaves it pending with the reason. */
export function placeInstance(
  fleet: Fleet,
  desiredUnit: DesiredUnit,
  instance: Instance,
  reason: string,
  hints: PlacementHints = {},
): void {
  const wording = getWording(fleet.level);
  const conflictingInstance = fleet.findConflictingInstance(desiredUnit);
  const placement =
    conflictingInstance === undefined
      ? fleet.scoreNodes(desiredUnit, instance.replica, hints)
      : waitForPreviousInstance(wording);
  const { scores, bestNode: node } = placement;
  const { id, message, comesFrom, starts } = instance;
  const sourceNode = instance.node ?? fleet.instance(instance.replaces ?? '')?.node ?? comesFrom;
  const { version, unit } = desiredUnit;
  const { needs, services } = unit;
  const updated = {
    ...instance,
    version,
    services,
    needs,
    node,
    addresses: [],
    comesFrom: undefined,
  };
  if (node === undefined) {
    const pendingMessage = encodeMessage(explainRejection(placement));
    // Prefer the conflicting instance's node, which holds the volume.
    const followsVolume = unit.order === 'stopFirst' && instance.prefers === undefined;
    const prefers = followsVolume ? conflictingInstance?.node : instance.prefers;
    const isAlreadyRecorded =
      fleet.instance(id)?.state === 'pending' && isExplainedBy(message, placement);
    if (isAlreadyRecorded && instance.version === version) return;
    fleet.set({ ...updated, state: 'pending', prefers, dueAtMs: 0, message: pendingMessage });
  } else {
    fleet.set({
      ...updated,
      state: 'starting',
      epoch: fleet.nextToken(),
      dueAtMs: fleet.at.nowMs + unit.startMaxMs,
      // Clear the reason why the instance was pending, but keep that of an earlier failure.
      message: instance.state === 'pending' ? encodeUtf8('') : message,
      starts: starts + 1,
    });
  }
  const why = node === undefined ? wording.waiting(reason, explainRejection(placement)) : reason;
  fleet.recordDecision(instance, { from: sourceNode, to: node, why, scores });
}
