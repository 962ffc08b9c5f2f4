/**
 * `gossip-raft/machine`: defines your own replicated state machine. Pass it to `runServer` or
 * `--machine`, and call it with `client.machine()`.
 */

import type {
  MachineCommandContext,
  MachineDefinition,
  MachineQueryContext,
} from '../machines/contract/definition.ts';
import { parseDefinition } from '../machines/custom/define.ts';
import type { Untyped } from './untyped.ts';

export { type ListKeysOptions, listKeys } from '../machines/custom/list-keys.ts';
export type { MachineCommandContext, MachineDefinition, MachineQueryContext };

// Declared as a method, so that a function may annotate its input with any type.
type MachineFunction<State, Context> = {
  run(state: State, input: Untyped, context: Context): unknown;
}['run'];

/** A machine's commands by name. */
export type MachineCommands<State> = Readonly<
  Record<string, MachineFunction<State, MachineCommandContext>>
>;
/** A machine's queries by name. */
export type MachineQueries<State> = Readonly<
  Record<string, MachineFunction<State, MachineQueryContext>>
>;

/** The argument of `defineMachine`. */
export type MachineOptions<State, Commands, Queries, PreviousState> = {
  /** Identifies the machine: 1 to 64 letters, digits, `_` or `-`. */
  readonly name: string;
  /**
   * An integer from 1. Raise it whenever `initial` or a command changes, because servers replay
   * logged commands with the code of this version.
   */
  readonly version: number;
  /** The state before the first command: an object or array of JSON data. */
  readonly initial: State;
  /**
   * Functions `(state, input, context)` that change `state` in place and may return a result. They
   * run on every server, so they must be synchronous and depend only on their arguments. If one
   * throws, the caller gets the error and the state stays unchanged.
   */
  readonly commands: Commands & MachineCommands<NoInfer<State>>;
  /** Functions `(state, input, context)` that only read the state. Default: none. */
  readonly queries?: Queries & MachineQueries<NoInfer<State>>;
  /** The version that this one replaces. It runs until every server has the new version. */
  readonly previous?: MachineDefinition & { readonly initial: PreviousState };
  /** Returns the new state for a state of `previous`, which it may change. Required with it. */
  readonly migrate?: (state: NoInfer<PreviousState>) => NoInfer<State>;
};

/** A validated state machine, with the types of its state, commands and queries. */
export type Machine<State, Commands, Queries> = Pick<
  MachineDefinition,
  'name' | 'version' | 'previous' | 'migrate'
> & {
  readonly initial: State;
  readonly commands: Commands;
  readonly queries: Queries;
};

/** Defines a state machine. Throws an InvalidArgumentError if an option is invalid. */
export function defineMachine<
  State extends object,
  Commands extends MachineCommands<State>,
  Queries extends MachineQueries<State> = Record<never, never>,
  PreviousState = never,
>(
  options: MachineOptions<State, Commands, Queries, PreviousState>,
): Machine<State, Commands, Queries> {
  return parseDefinition(options, 'defineMachine') as Machine<State, Commands, Queries>;
}
