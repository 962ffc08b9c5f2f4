/* The definition of a user's state machine. `machines/custom` stores its state and runs it. */

/** The replicated time, as seen by a query of a custom state machine. */
export type MachineQueryContext = {
  /**
   * Log time in milliseconds. It never goes back, and pauses while there is no leader. Use it for
   * timeouts, not as a date.
   */
  readonly nowMs: number;
  /** The leader's wall-clock time in milliseconds since 1970. Use it instead of `Date.now()`. */
  readonly wallMs: number;
};

/** The replicated time and log position of a command. They are equal on every server. */
export type MachineCommandContext = MachineQueryContext & {
  /** The index of the command's log entry. Commands that were batched together share it. */
  readonly index: number;
};

/** One version of a custom state machine, with its state, input and result types erased. */
export type MachineDefinition = {
  readonly name: string;
  readonly version: number;
  readonly initial: object;
  readonly commands: Readonly<
    Record<string, (state: never, input: never, context: MachineCommandContext) => unknown>
  >;
  readonly queries: Readonly<
    Record<string, (state: never, input: never, context: MachineQueryContext) => unknown>
  >;
  readonly previous?: MachineDefinition | undefined;
  readonly migrate?: ((state: never) => unknown) | undefined;
};

/** Lists a definition and all of its previous versions, newest first. */
export const listVersions = (definition: MachineDefinition): MachineDefinition[] => [
  definition,
  ...(definition.previous === undefined ? [] : listVersions(definition.previous)),
];

export function findDefinition(
  definitions: readonly MachineDefinition[] | undefined,
  name: string,
  version: number,
): MachineDefinition | undefined {
  let definition = definitions?.find(candidate => candidate.name === name);
  while (definition !== undefined && definition.version !== version) {
    definition = definition.previous;
  }
  return definition;
}
