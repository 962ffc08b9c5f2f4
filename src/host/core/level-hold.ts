import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { HostContext } from './host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop'>;

/** Returns this server's hold on the feature level, unless the level has already passed it. */
export function findLevelHold({ host, applyLoop }: Context) {
  const { levelHold } = host.view().identity;
  return levelHold !== undefined && applyLoop.state.level <= levelHold.heldLevel
    ? levelHold
    : undefined;
}

export function listHoldConditions(context: Context): ConditionReport[] {
  const { id, levelHold } = context.host.view().identity;
  if (levelHold === undefined) return [];
  const { heldLevel, supportedLevel } = levelHold;
  if (findLevelHold(context) !== undefined) {
    const cause = `${id} holds the feature level at ${heldLevel}, but supports ${supportedLevel}`;
    return [{ code: 'featureLevelHeld', cause }];
  }
  const cause =
    `GOSSIP_RAFT_FEATURE_LEVEL is ${heldLevel} on ${id}, but the cluster is already at level ` +
    `${context.applyLoop.state.level} and cannot be rolled back`;
  return [{ code: 'featureLevelPassed', cause }];
}
