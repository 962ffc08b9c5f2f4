import type { Entry } from '../consensus/state/types.ts';
import type { MachineDefinition } from '../machines/contract/definition.ts';
import { customState } from '../machines/custom/state.ts';
import { ignoreRejection } from '../machines/custom/store-value.ts';
import { stringifyValue } from '../machines/custom/stored-value.ts';
import { isStale } from '../machines/runtime/apply/machine-calls.ts';
import { decodeCommand } from '../machines/runtime/command.ts';
import type { AppliedItem, ReplicatedState } from '../machines/runtime/replicated-state.ts';
import type { MachineScenario } from './simulation-options.ts';

/** A command that was committed. */
export type SimulatedCommand = {
  readonly name: string;
  readonly input: unknown;
  /** The error code and message, if the command threw. */
  readonly error: string | undefined;
};

/** A machine's state as JSON text. */
export type ObservedState = { readonly version: number; readonly json: string };

type CheckerListener = {
  fail(violation: string, cause?: unknown): void;
  trace(line: string): void;
};

/** Longer JSON is truncated in messages. */
const quoteMaxLength = 300;

export const truncate = (text: string): string =>
  text.length <= quoteMaxLength ? text : `${text.slice(0, quoteMaxLength)}…`;

export const formatCommand = ({ name, input, error }: SimulatedCommand): string =>
  `${name}(${truncate(JSON.stringify(input) ?? '')})${error === undefined ? '' : ` threw ${error}`}`;

export const describeThrown = (thrown: unknown): string =>
  String((thrown as Partial<Error> | undefined)?.message ?? thrown);

/** Checks the user's invariant on every committed state, and that all servers reach that state. */
export class MachineChecker {
  /** The committed commands in log order, without retries. */
  readonly history: SimulatedCommand[] = [];
  readonly #machine: MachineDefinition;
  readonly #invariant: MachineScenario['invariant'];
  readonly #listener: CheckerListener;
  /** The state after each log index on the first server that applied it. */
  readonly #states: (ObservedState | undefined)[] = [];
  /** The JSON of each stored state. Most entries leave the state unchanged. */
  readonly #serialized = new WeakMap<object, string>();
  readonly #recorded = new Set<string>();

  constructor(
    machine: MachineDefinition,
    { invariant }: MachineScenario,
    listener: CheckerListener,
  ) {
    this.#machine = machine;
    this.#invariant = invariant;
    this.#listener = listener;
  }

  /** The newest applied state. Undefined until the machine is active. */
  get latest(): ObservedState | undefined {
    return this.#states.at(-1);
  }

  applied(server: string, entry: Entry, items: readonly AppliedItem[], all: ReplicatedState): void {
    const state = this.#observe(all);
    if (entry.index < this.#states.length) {
      this.#compare(server, entry.index, state);
      return;
    }
    const before = this.latest;
    this.#states[entry.index] = state;
    if (items.length > 0) this.#record(entry, items);
    if (state?.version !== this.#machine.version) return;
    if (before === undefined) this.#checkInvariant(state, 'in the initial state');
    else if (before.version !== state.version) this.#checkInvariant(state, 'after the migration');
    else if (before.json !== state.json) this.#checkInvariant(state, 'after the last command');
  }

  #observe({ states }: ReplicatedState): ObservedState | undefined {
    const { version = 0, state } = customState(states).records.get(this.#machine.name) ?? {};
    if (state === undefined) return undefined;
    const json =
      this.#serialized.get(state) ?? stringifyValue(state, Number.POSITIVE_INFINITY) ?? '';
    this.#serialized.set(state, json);
    return { version, json };
  }

  #compare(server: string, index: number, actual: ObservedState | undefined): void {
    if (actual?.json === this.#states[index]?.json) return;
    this.#listener.fail(
      `it is not deterministic: after log entry ${index}, the state on ${server} differs from ` +
        'the state that the same commands produced before. Look for a clock, a random generator ' +
        'or a variable outside the state',
    );
  }

  #record({ payload }: Entry, items: readonly AppliedItem[]): void {
    const command = decodeCommand(payload);
    if (command.type !== 'transact') return;
    for (const [offset, { session, sequence, result }] of items.entries()) {
      const [call] = command.items[offset]?.transaction.success ?? [];
      const key = `${session} ${sequence}`;
      if (call?.op !== 'custom.call' || this.#recorded.has(key) || isStale(result)) continue;
      this.#recorded.add(key);
      const committed = {
        name: call.command,
        input: call.input === undefined ? undefined : JSON.parse(call.input),
        // Drop the first word, which is the kind of abort.
        error: result.type === 'aborted' ? result.reason.replace(/^\S+ /, '') : undefined,
      };
      this.history.push(committed);
      this.#listener.trace(`command ${formatCommand(committed)}`);
    }
  }

  #checkInvariant({ json }: ObservedState, when: string): void {
    try {
      const verdict = this.#invariant(JSON.parse(json) as never);
      if (ignoreRejection(verdict)) {
        this.#listener.fail('the invariant returned a promise, but it must be synchronous');
      } else if (verdict !== undefined && !verdict) {
        this.#listener.fail(`the invariant returned ${verdict} ${when}`);
      }
    } catch (error) {
      this.#listener.fail(`the invariant threw ${when}: ${describeThrown(error)}`, error);
    }
  }
}
