import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { TransactionEffects } from '../../machines/contract/call-effects.ts';
import type { MachineQueryContext } from '../../machines/contract/definition.ts';
import { type QuotaUsage, reasonMaxBytes } from '../../machines/contract/draft.ts';

/** Thrown by a reference model to abort the current transaction. */
export class ModelAborted extends Error {
  override readonly name = 'ModelAborted';
  readonly reason: string;

  constructor(reason: string) {
    super(reason);
    this.reason = reason;
  }
}

export type EntryContext = {
  readonly term: number;
  readonly index: number;
  readonly nowMs: number;
  readonly wallMs: number;
  /** The cluster's feature level. The models know none below `servedLevelMin`. */
  readonly level: number;
  /** The use of the memory quota, if the simulation has one. */
  readonly usage?: QuotaUsage | undefined;
};

/** The state of each reference model by name, and the counter for lease IDs and fencing tokens. */
export type ModelStates = {
  readonly states: Readonly<Record<string, object>>;
  readonly token: number;
};

/** A transaction's working copy of the state of all reference models. */
export class ModelDraft {
  readonly at: EntryContext;
  states: Readonly<Record<string, object>>;
  token: number;
  /** The effects that the leader logged for the branch that runs, less those already checked. */
  effects: (TransactionEffects & { readonly time: MachineQueryContext }) | undefined;
  readonly #onLeaseEnded: (draft: ModelDraft, lease: number) => void;

  constructor(
    at: EntryContext,
    { states, token }: ModelStates,
    leaseEnded: (draft: ModelDraft, lease: number) => void,
  ) {
    this.at = at;
    this.states = states;
    this.token = token;
    this.#onLeaseEnded = leaseEnded;
  }

  get<State>(name: string): State {
    return this.states[name] as State;
  }

  change<State extends object>(name: string, patch: Partial<State>): void {
    this.states = { ...this.states, [name]: { ...this.states[name], ...patch } };
  }

  /** Aborts the transaction with `reason` unless the condition is true. */
  require(condition: boolean, reason: string): void {
    if (!condition) throw new ModelAborted(truncateUtf8(reason, reasonMaxBytes));
  }

  nextToken(): number {
    this.token += 1;
    return this.token;
  }

  leaseEnded(lease: number): void {
    this.#onLeaseEnded(this, lease);
  }
}

/** Returns a copy of the map with `key` set to `value`, or deleted if `value` is undefined. */
export function withKey<Key, Value>(
  map: ReadonlyMap<Key, Value>,
  key: Key,
  value: Value | undefined,
): ReadonlyMap<Key, Value> {
  const copy = new Map(map);
  if (value === undefined) copy.delete(key);
  else copy.set(key, value);
  return copy;
}
