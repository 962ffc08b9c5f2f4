import { unreachable } from '../../common/assert.ts';
import type { Kind, Timed } from './checker.ts';
import {
  leasesSeenDead,
  type StoreOperation,
  type StoreStep,
  type StoreTransaction,
  type ToldOfTransaction,
} from './store-operations.ts';
import { isAsTold, StoreClues } from './store-pruning.ts';
import {
  asNamed,
  asSeen,
  emptyStore,
  StoreDraft,
  type StoreState,
  stateOf,
} from './store-state.ts';

type TimedOperation = Timed<StoreOperation>;

/** Tolerance for durations rounded to milliseconds and for consecutive clock readings. */
const roundingMs = 3;

/**
 * The sequential specification of all keys and leases as one object. The history must include all
 * writers.
 *
 * Revisions number the change sets consecutively from 1, so a response with a revision fixes that
 * operation's position. A gap can be filled only by an operation that never returned, one that
 * returned no revision, or a lease expiry. Several leases may expire in one revision.
 *
 * A lease may expire at any time after its last acknowledged TTL, counted from the call, but never
 * earlier. Its keys are deleted atomically with it.
 */
export class StoreKind implements Kind<StoreState, StoreOperation> {
  readonly initial = emptyStore;
  readonly #clues: StoreClues;
  readonly #clockDrift: number;

  constructor(history: readonly TimedOperation[], clockDrift: number) {
    this.#clues = new StoreClues(history);
    this.#clockDrift = clockDrift;
  }

  step(before: StoreState, timed: TimedOperation, beforeMs: number): StoreState | undefined {
    const state = withoutTheDead(before, timed.operation, beforeMs);
    const after = this.#after(state, timed);
    return after && this.#clues.allowEnds(before, after) ? after : undefined;
  }

  #after(state: StoreState, { operation, calledAt }: TimedOperation): StoreState | undefined {
    switch (operation.type) {
      case 'transaction':
        return this.#transact(state, operation, calledAt);
      case 'range':
        return looked(state, operation);
      case 'grant': {
        const { lease, ttlMs } = operation;
        if (lease <= state.lastLease) return undefined;
        const granted = { ttlMs, ...this.#unseen(calledAt, ttlMs) };
        const leases = new Map(state.leases).set(lease, granted);
        return stateOf({ ...state, leases, lastLease: lease });
      }
      case 'keepAlive':
      case 'timeToLive': {
        const { lease, aliveMs } = operation;
        if (aliveMs === undefined) return state.leases.has(lease) ? undefined : asSeen(state);
        return this.#promised(state, { lease, aliveMs, calledAt });
      }
      default:
        return unreachable(operation);
    }
  }

  byItself(state: StoreState, beforeMs: number): readonly StoreState[] {
    const states: StoreState[] = [];
    for (const [lease, { mayEndAtMs }] of state.leases) {
      // The expiry of a lease without keys is invisible, so defer it until a client observes it.
      if (mayEndAtMs > beforeMs || !hangsAnything(state, lease)) continue;
      const draft = new StoreDraft(state);
      draft.end(lease);
      const after = draft.done();
      if (!this.#clues.allowEnds(state, after)) continue;
      if (state.ended !== undefined && lease > state.ended) {
        states.push(stateOf({ ...after, revision: state.revision, ended: lease }));
      }
      if (this.#clues.allow(state, after, false)) states.push(stateOf({ ...after, ended: lease }));
    }
    return states;
  }

  isLook(operation: StoreOperation): boolean {
    switch (operation.type) {
      case 'transaction': {
        const { told } = operation;
        return told !== undefined && (told.type === 'aborted' || !told.succeeded);
      }
      case 'grant':
        return false;
      default:
        return true;
    }
  }

  textOf({ text }: StoreState): string {
    return text;
  }

  tell(operation: StoreOperation): string {
    return JSON.stringify(operation);
  }

  #transact(
    state: StoreState,
    { when, steps, told }: StoreTransaction,
    calledAt: number,
  ): StoreState | undefined {
    const succeeds = when.every(
      ({ key, revision }) => (state.keys.get(key)?.revision ?? 0) === revision,
    );
    const draft = new StoreDraft(state);
    const found = succeeds ? this.#make(draft, steps, calledAt) : [];
    if (found === 'aborted') {
      return told === undefined || told.type === 'aborted' ? asSeen(state) : undefined;
    }
    const after = draft.done();
    if (told !== undefined && !isRight(told, { succeeds, found, revision: after.revision })) {
      return undefined;
    }
    const isTold = told?.type === 'done' && told.revision !== undefined;
    if (after.revision === state.revision) return isTold && succeeds ? asNamed(after) : after;
    return this.#clues.allow(state, after, isTold) ? after : undefined;
  }

  #make(
    draft: StoreDraft,
    steps: readonly StoreStep[],
    calledAt: number,
  ): (string | number | undefined)[] | 'aborted' {
    const found: (string | number | undefined)[] = [];
    for (const step of steps) {
      switch (step.type) {
        case 'put': {
          const { key, value, lease, ttlMs } = step;
          if (lease !== undefined && !draft.leases.has(lease)) return 'aborted';
          if (ttlMs === undefined) draft.put(key, value, lease ?? 0);
          else draft.putAlone(key, value, { ttlMs, ...this.#unseen(calledAt, ttlMs) });
          found.push(undefined);
          break;
        }
        case 'delete':
          found.push(draft.delete(step));
          break;
        case 'add': {
          const { value = '0', lease = 0 } = draft.keys.get(step.key) ?? {};
          const sum = String(BigInt(value) + BigInt(step.by));
          draft.put(step.key, sum, lease);
          found.push(sum);
          break;
        }
        case 'revoke':
          found.push(draft.end(step.lease));
          break;
        default:
          unreachable(step);
      }
    }
    return found;
  }

  #promised(
    state: StoreState,
    { lease, aliveMs, calledAt }: { lease: number; aliveMs: number; calledAt: number },
  ): StoreState | undefined {
    const known = state.leases.get(lease);
    if (known === undefined || aliveMs > known.ttlMs) return undefined;
    const mayEndAtMs = Math.max(known.mayEndAtMs, this.#endOf(calledAt, aliveMs));
    const sightings = known.sightings + 1;
    const leases = new Map(state.leases).set(lease, { ...known, mayEndAtMs, sightings });
    return { ...asSeen(state), leases };
  }

  #unseen(calledAt: number, ttlMs: number) {
    return { mayEndAtMs: this.#endOf(calledAt, ttlMs), sightings: 0 };
  }

  /** Returns when a duration that starts at `fromMs` elapses on the fastest allowed clock. */
  #endOf(fromMs: number, durationMs: number): number {
    return fromMs + durationMs / (1 + this.#clockDrift) - roundingMs;
  }
}

function looked(
  state: StoreState,
  range: Extract<StoreOperation, { readonly type: 'range' }>,
): StoreState | undefined {
  const { isPast, revision = state.revision } = range;
  // Reads of an earlier revision were already checked when the search moved past that revision.
  if (isPast && revision < state.revision) return state;
  if (revision !== state.revision || !isAsTold(state, range)) return undefined;
  return isPast || range.revision === undefined ? asSeen(state) : asNamed(state);
}

type Outcome = {
  readonly succeeds: boolean;
  readonly found: readonly (string | number | undefined)[];
  readonly revision: number;
};

const isRight = (told: ToldOfTransaction, { succeeds, found, revision }: Outcome): boolean =>
  told.type === 'done' &&
  told.succeeded === succeeds &&
  told.found.every((one, place) => one === undefined || one === found[place]) &&
  (told.revision === undefined || told.revision === revision);

/**
 * Expires the leases without keys that this operation observed as expired, if their TTL allows it.
 */
function withoutTheDead(
  state: StoreState,
  operation: StoreOperation,
  beforeMs: number,
): StoreState {
  const gone = leasesSeenDead(operation).filter(lease => {
    const { mayEndAtMs = Number.POSITIVE_INFINITY } = state.leases.get(lease) ?? {};
    return mayEndAtMs <= beforeMs && !hangsAnything(state, lease);
  });
  if (gone.length === 0) return state;
  const draft = new StoreDraft(state);
  for (const lease of gone) draft.end(lease);
  return draft.done();
}

const hangsAnything = ({ keys }: StoreState, lease: number): boolean =>
  [...keys.values()].some(key => key.lease === lease);
