import { type Codec, decode, encode } from '../../src/common/codec/codec.ts';
import { runToEnd } from '../../src/common/steps.ts';
import { Aborted, Draft, type States } from '../../src/machines/contract/draft.ts';
import type {
  DerivedRule,
  Machine,
  QueryContext,
  SnapshotRule,
} from '../../src/machines/contract/machine.ts';
import { keys } from '../../src/machines/kv/machine.ts';
import type { KeysState } from '../../src/machines/kv/state.ts';
import { leases } from '../../src/machines/leases/machine.ts';
import { executeQuery } from '../../src/machines/runtime/query.ts';
import type { QueryFields, QueryResult } from '../../src/machines/runtime/registry.ts';

const defaultMachines: readonly Machine[] = [keys, leases];

type Part = SnapshotRule<unknown> | DerivedRule<object, unknown>;
/** The encoded records of a snapshot, keyed by section name. */
export type Captured = Readonly<Record<string, readonly string[]>>;

/** Runs transactions directly against a set of state machines, without a log or sessions. */
export class MachineHarness {
  readonly #machines: readonly Machine[];
  states: States;
  token = 0;
  nowMs = 0;
  wallMs = 0;
  #index = 0;

  constructor(machines: readonly Machine[] = defaultMachines) {
    this.#machines = machines;
    this.states = Object.fromEntries(machines.map(({ name, slot }) => [name, slot.create()]));
  }

  /** Runs one transaction and returns its result or abort reason. */
  run<Result>(body: (draft: Draft) => Result): Result | string {
    this.#index += 1;
    const at = { term: 1, index: this.#index, item: 0, nowMs: this.nowMs, wallMs: this.wallMs };
    const draft = new Draft(at, this, (current, ended) => {
      for (const { leasesEnded } of this.#machines) leasesEnded(current, ended);
    });
    try {
      const result = body(draft);
      const { states, token } = draft.commit();
      this.states = states;
      this.token = token;
      return result;
    } catch (error) {
      if (error instanceof Aborted) {
        runToEnd(draft.abortInSteps());
        return error.reason;
      }
      throw error;
    }
  }

  /** Like `run`, but throws if the transaction aborts. */
  do<Result extends object>(body: (draft: Draft) => Result): Result {
    const result = this.run(body);
    if (typeof result === 'string') throw new Error(result);
    return result;
  }

  get keys(): ReturnType<typeof keys.slot.create> {
    return this.states[keys.name] as ReturnType<typeof keys.slot.create>;
  }

  get leases(): ReturnType<typeof leases.slot.create> {
    return this.states[leases.name] as ReturnType<typeof leases.slot.create>;
  }

  capture(): Captured {
    const all: Record<string, string[]> = {};
    for (const { name, parts } of this.#machines) {
      for (const [part, rule] of Object.entries(parts) as [string, Part][]) {
        if (!('capture' in rule)) continue;
        const value = (this.states[name] as Record<string, unknown>)[part];
        all[`${name}.${part}`] = [...rule.capture(value)].map(row => encodeRow(rule.row, row));
      }
    }
    return all;
  }

  /** Creates a harness whose state is restored from snapshot records. */
  static restore(
    captured: Captured,
    { token, nowMs }: Pick<MachineHarness, 'token' | 'nowMs'>,
    machines: readonly Machine[] = defaultMachines,
  ): MachineHarness {
    const harness = new MachineHarness(machines);
    harness.token = token;
    harness.nowMs = nowMs;
    const states: Record<string, object> = {};
    for (const { name, parts } of machines) states[name] = restoreState(name, parts, captured);
    harness.states = states;
    return harness;
  }
}

function restoreState(name: string, parts: Machine['parts'], captured: Captured): object {
  const state: Record<string, unknown> = {};
  const rules = Object.entries(parts) as [string, Part][];
  for (const [part, rule] of rules) {
    if (!('restore' in rule)) continue;
    const rows = captured[`${name}.${part}`] ?? [];
    state[part] = rule.restore(rows.map(row => decode(rule.row, Buffer.from(row, 'latin1'))));
  }
  for (const [part, rule] of rules) if ('derive' in rule) state[part] = rule.derive(state);
  return state;
}

const encodeRow = (codec: Codec<unknown>, row: unknown): string =>
  encode(codec, row).toString('latin1');

/** The query context of a follower, which does not know the remaining TTL of leases. */
export const followerContext: QueryContext = {
  nowMs: 0,
  wallMs: 0,
  leaseRemainingMs: () => undefined,
};

export const readRange = (
  state: KeysState,
  request: QueryFields<'keys.range'>,
  context: QueryContext,
): QueryResult<'keys.range'> => executeQuery({ keys: state }, 'keys.range', request, context);
