import { z } from 'zod';
import {
  assertArgument,
  functionSchema,
  InvalidArgumentError,
  optionsSchema,
} from '../common/errors/arguments.ts';
import type { MachineDefinition } from '../machines/contract/definition.ts';
import type { SeededRandom } from './seeded-random.ts';

type InputOf<Command> = Command extends (state: never, ...rest: infer Rest) => unknown
  ? Rest extends readonly []
    ? undefined
    : Rest[0]
  : never;

/** For each command to run, a function that returns a random input for it. */
export type InputGenerators<State, Commands> = {
  readonly [Name in keyof Commands]?: (
    random: SeededRandom,
    state: State,
  ) => InputOf<Commands[Name]>;
};

/** Options of `simulateMachine`. */
export type SimulateOptions<State, Commands> = {
  /**
   * The commands to run, each with a function that returns a random input. It gets a copy of a
   * recent state; other clients' commands may be applied first.
   */
  readonly commands: InputGenerators<State, Commands>;
  /** Checks a copy of the state after every command. It fails by returning false or throwing. */
  readonly invariant: (state: State) => unknown;
  /**
   * Input generators for the machine's previous version. With them, every run starts on that
   * version and upgrades one server at a time. Default: no upgrades.
   */
  readonly previousCommands?:
    | Readonly<Record<string, (random: SeededRandom, state: never) => unknown>>
    | undefined;
  /** The number of runs, which use the seeds 1, 2 and so on. Default: 20. */
  readonly runs?: number | undefined;
  /** The first seed. Without `runs`, only this seed runs, which replays a failure. */
  readonly seed?: number | undefined;
  /** Receives a line for each fault, election and command. Default: no trace. */
  readonly trace?: ((line: string) => void) | undefined;
};

/** The options with their types erased. */
export type MachineScenario = Omit<SimulateOptions<never, never>, 'commands'> & {
  readonly commands: NonNullable<SimulateOptions<never, never>['previousCommands']>;
};

const runsMax = 1_000_000;
const seedMax = 1_000_000_000;

const generatorsSchema = ({ commands }: MachineDefinition): z.ZodType => {
  const names = Object.keys(commands);
  return optionsSchema(
    Object.fromEntries(names.map(name => [name, functionSchema.optional()])),
  ).refine(
    generators => Object.values(generators).some(Boolean),
    `expected an input generator for at least one of ${names.join(', ')}`,
  );
};

export function assertScenario(machine: MachineDefinition, options: MachineScenario): void {
  const { previous } = machine;
  const schema = optionsSchema({
    commands: generatorsSchema(machine),
    invariant: functionSchema,
    previousCommands: (previous ? generatorsSchema(previous) : z.unknown()).optional(),
    runs: z.int().min(1).max(runsMax).optional(),
    seed: z.int().min(0).max(seedMax).optional(),
    trace: functionSchema.optional(),
  } satisfies Record<keyof MachineScenario, z.ZodType>);
  assertArgument('simulateMachine', 'options', schema, options);
  if (previous === undefined && options.previousCommands !== undefined) {
    const problem = `options.previousCommands is set, but "${machine.name}" has no previous version`;
    throw new InvalidArgumentError(`simulateMachine: ${problem}`);
  }
}
