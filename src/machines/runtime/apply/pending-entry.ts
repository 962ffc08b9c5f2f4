import { runToEnd, runUntil, type Steps } from '../../../common/steps.ts';
import type { States } from '../../contract/draft.ts';
import { resolveLease } from '../../etcd/leases.ts';
import { getKeysState } from '../../etcd/state.ts';
import { countLeaseKeys } from '../../kv/lease-index.ts';
import { keysPerStep, prepareDeletions } from '../../kv/prepared-deletion.ts';
import type { Command } from '../command.ts';
import type { Operation } from '../registry.ts';
import { applyInSteps, readCommand } from '../replicated-state.ts';
import type { AppliedEntry, AppliedItem, ReplicatedState } from '../state-types.ts';

/** The immutable parts of the state that an entry's operations replace. */
type Roots = Pick<ReplicatedState, 'appliedIndex' | 'clock' | 'token' | 'states'>;

const getRoots = ({ appliedIndex, clock, token, states }: ReplicatedState): Roots => ({
  appliedIndex,
  clock,
  token,
  states,
});

/**
 * The next log entry to apply, which can pause between two steps. Steps that leave the state
 * unchanged come first: decoding, and most of the work of ending a lease with many keys.
 */
export class PendingEntry {
  readonly #state: ReplicatedState;
  readonly #entry: AppliedEntry;
  readonly #preparation: Steps<void>;
  #command: Command | undefined;
  #deletions: ReplicatedState['preparedDeletions'];
  #applySteps: Steps<readonly AppliedItem[]> | undefined;
  /** The entry's changes so far, while it is paused. */
  #hiddenRoots: Roots | undefined;

  constructor(state: ReplicatedState, entry: AppliedEntry) {
    this.#state = state;
    this.#entry = entry;
    this.#preparation = this.#prepare();
  }

  /**
   * Does one step of bounded size. Returns false if none was left. Throws `UnreadableEntry` for an
   * unsupported entry.
   */
  prepareStep(): boolean {
    return this.#preparation.next().done !== true;
  }

  *#prepare(): Steps<void> {
    const state = this.#state;
    this.#command = yield* readCommand(this.#entry, state.limits);
    const leases = this.#command && listLargeEndingLeases(state.states, this.#command);
    if (leases?.length)
      this.#deletions = yield* prepareDeletions(getKeysState(state.states), leases);
  }

  /**
   * Like `applyEntry`, but returns undefined once `shouldPause` holds; call it again to continue.
   * During the pause, the state shows the previous entry and has `isMidEntry` set.
   */
  apply(shouldPause = (): boolean => false): readonly AppliedItem[] | undefined {
    runToEnd(this.#preparation);
    const state = this.#state;
    const previousRoots = getRoots(state);
    if (this.#hiddenRoots !== undefined) Object.assign(state, this.#hiddenRoots);
    state.preparedDeletions = this.#deletions;
    this.#applySteps ??= applyInSteps(state, this.#entry, this.#command);
    const step = runUntil(this.#applySteps, shouldPause);
    state.preparedDeletions = undefined;
    state.isMidEntry = !step.done;
    if (step.done) return step.value;
    this.#hiddenRoots = getRoots(state);
    Object.assign(state, previousRoots);
    return undefined;
  }
}

/** A wrong guess, such as a branch that does not run, costs only time. */
function listLargeEndingLeases(states: States, command: Command): number[] | undefined {
  const { attached } = getKeysState(states);
  if (attached.size <= keysPerStep) return undefined;
  const leases = listOperations(command).flatMap(operation => listEndingLeases(states, operation));
  return [...new Set(leases)].filter(lease => countLeaseKeys(attached, lease) > keysPerStep);
}

function listOperations(command: Command): readonly Operation[] {
  if (command.type === 'tick') return command.operations;
  if (command.type !== 'transact') return [];
  return command.items.flatMap(({ transaction: { success, failure } }) => success.concat(failure));
}

/** Returns the leases in the order in which `endLeases` ends them. */
function listEndingLeases(states: States, operation: Operation): readonly number[] {
  if (operation.op === 'leases.revoke') return operation.leases.toSorted((a, b) => a - b);
  if (operation.op === 'leases.expire')
    return operation.leases.map(({ lease }) => lease).sort((a, b) => a - b);
  const lease = operation.op === 'etcd.revoke' ? resolveLease(states, operation.id) : undefined;
  return lease === undefined ? [] : [lease];
}
