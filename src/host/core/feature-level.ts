import { murmur3 } from '../../common/codec/murmur3.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Identity } from '../../consensus/state/identity.ts';
import { beginsFirstHistory } from '../../machines/runtime/apply/raise-level.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { isInitialState } from '../../machines/runtime/replicated-state.ts';
import type { HostContext } from './host-context.ts';
import { isCaughtUp } from './upgrading.ts';

/**
 * How often the leader checks which feature levels the members support. It must poll, because they
 * arrive by gossip and not through the log.
 */
const pollIntervalMs = 1000;

/**
 * On the leader, raises the cluster's feature level once every member is known to support a higher
 * one. The level is not raised while any member has yet to report its own. A new cluster starts at
 * the level of its first leader, which also names its journal's history.
 */
export class FeatureLevelManager {
  readonly #context: HostContext;
  readonly #journalStart: { readonly levelMax: number };
  #isProposalInFlight = false;
  #cancelTimer: (() => void) | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, journalStart: { readonly levelMax: number }) {
    this.#journalStart = journalStart;
    this.#context = context;
  }

  start(): void {
    this.#context.conditions.addSource(() => listHoldConditions(this.#context));
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#poll());
  }

  stop(): void {
    this.#unsubscribe();
    this.#cancelTimer?.();
  }

  #schedulePoll(): void {
    this.#cancelTimer ??= this.#context.timers.after(pollIntervalMs, () => {
      this.#cancelTimer = undefined;
      this.#poll();
    });
  }

  #poll(): void {
    const { host, applyLoop, requests } = this.#context;
    const { role, identity } = host.view();
    const isAtHighestLevel = applyLoop.state.level >= identity.commandLevel;
    if (isAtHighestLevel || this.#isProposalInFlight || role !== 'leader') return;
    const level = this.#highestCommonLevel();
    if (level <= applyLoop.state.level) {
      this.#schedulePoll();
      return;
    }
    this.#isProposalInFlight = true;
    const command = encodeCommand({
      type: 'raiseLevel',
      level,
      ...(beginsFirstHistory(applyLoop.state, level) && { history: nameHistory(identity) }),
    });
    const clearInFlight = (): void => {
      this.#isProposalInFlight = false;
    };
    requests.propose(
      [command],
      result => {
        // Check again after the entry is applied: the members may support a higher level by then.
        if (result.type === 'appended') requests.appliedAt(result.position, clearInFlight);
        else {
          clearInFlight();
          this.#schedulePoll();
        }
      },
      { isUpgrade: true },
    );
  }

  #highestCommonLevel(): number {
    // An empty state indicates a new cluster only if all committed entries are applied. After a
    // restart, the state also looks empty until the log is replayed.
    const isBeginning = isCaughtUp(this.#context) && isInitialState(this.#context.applyLoop.state);
    return Math.min(findCommonLevel(this.#context, { isBeginning }), this.#journalStart.levelMax);
  }
}

/** Returns 64 bits of a random ID as a short name. */
const nameHistory = ({ proposedClusterId }: Identity): string =>
  murmur3(proposedClusterId)
    .slice(0, 2)
    .map(word => (word >>> 0).toString(36))
    .join('');

type Context = Pick<HostContext, 'host' | 'applyLoop'>;

/** Returns the highest level that this server and all other members are known to support. */
export function findCommonLevel(
  { host, applyLoop }: Context,
  clusterState: { readonly isBeginning: boolean },
): number {
  const view = host.view();
  let level = view.identity.commandLevel;
  while (level > applyLoop.state.level && view.membersBelow(level, clusterState).length > 0)
    level -= 1;
  return level;
}

/** Returns this server's hold on the feature level, unless the level has already passed it. */
export function findLevelHold({ host, applyLoop }: Context) {
  const { levelHold } = host.view().identity;
  return levelHold !== undefined && applyLoop.state.level <= levelHold.heldLevel
    ? levelHold
    : undefined;
}

function listHoldConditions(context: Context): ConditionReport[] {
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
