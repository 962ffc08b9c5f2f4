import { withoutOperationIndex } from '../../api/core/problem.ts';
import { guardFunction } from '../../common/errors/surplus-arguments.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import { type CallOptions, callFields } from './arguments/call-options.ts';
import { expect, isRecord, milliseconds, object, oneOf, optional } from './arguments/checks.ts';
import { json } from './arguments/json-checks.ts';
import type { KeyReadOptions } from './keys/key-pages.ts';
import type { MachineOperation } from './transactions/operations.ts';
import { encodeOperation } from './transactions/operations.ts';
import {
  checkFencedWriteOptions,
  type FencedWriteOptions,
  sendOperation,
} from './transactions/transaction.ts';
import type { ClientSession } from './transport/transport.ts';

export type MachineQueryOptions = CallOptions &
  Pick<KeyReadOptions, 'consistency' | 'maxStalenessMs'>;

/** The function's input parameter. It is optional if the function takes none or accepts undefined. */
type Input<Run> = Run extends (state: never, ...rest: infer Rest) => unknown
  ? Rest extends []
    ? [input?: undefined]
    : undefined extends Rest[0]
      ? [input?: Rest[0]]
      : [input: Rest[0]]
  : never;
type Result<Run> = Run extends (...parameters: never) => infer Returned ? Returned : never;
type Remote<Functions, Options> = {
  readonly [Name in keyof Functions]: (
    ...parameters: [...Input<Functions[Name]>, options?: Options]
  ) => Promise<Result<Functions[Name]>>;
};

/**
 * Calls a custom state machine. If your code throws, the call rejects with a RequestProblem whose
 * `code` is `machineFailed`, and the state is unchanged.
 */
export type MachineClient<Definition extends MachineDefinition> = {
  /** Each takes the input and options, and runs the command exactly once. */
  readonly commands: Remote<Definition['commands'], FencedWriteOptions>;
  /** Each takes the input and options, and runs the query. */
  readonly queries: Remote<Definition['queries'], MachineQueryOptions>;
  /** Each returns a command as an operation for `client.transaction`, and sends nothing. */
  readonly operations: {
    readonly [Name in keyof Definition['commands']]: (
      ...input: Input<Definition['commands'][Name]>
    ) => MachineOperation<Result<Definition['commands'][Name]>>;
  };
};

const checkDefinition = expect(
  'the result of defineMachine',
  value =>
    isRecord(value) &&
    typeof value['name'] === 'string' &&
    Number.isSafeInteger(value['version']) &&
    isRecord(value['commands']) &&
    isRecord(value['queries']),
);
const checkInput = optional(json);
const checkQueryOptions = object<MachineQueryOptions>({
  ...callFields,
  consistency: optional(oneOf(['lease', 'quorum', 'bounded', 'local'])),
  maxStalenessMs: optional(milliseconds(1)),
});

/** Implements `client.machine`. */
export function createMachineClient<Definition extends MachineDefinition>(
  session: ClientSession,
  definition: Definition,
): MachineClient<Definition> {
  checkDefinition(definition, 'machine: definition');
  const { name: machine } = definition;
  const toOperation = (command: string, input: unknown): MachineOperation<unknown> => {
    checkInput(input, `${machine}.${command}: input`);
    const minVersion = findOldestVersion(definition, 'commands', command);
    return { op: 'call', machine, command, input, minVersion };
  };
  const runCommand = async (command: string, input: unknown, options: FencedWriteOptions = {}) => {
    const operation = encodeOperation(toOperation(command, input));
    checkFencedWriteOptions(options, `${machine}.${command}: options`);
    return sendOperation(session, operation, options, getResult).catch(dropPosition);
  };
  const runQuery = async (query: string, input: unknown, options: MachineQueryOptions = {}) => {
    checkInput(input, `${machine}.${query}: input`);
    checkQueryOptions(options, `${machine}.${query}: options`);
    const { consistency, maxStalenessMs } = options;
    const minVersion = findOldestVersion(definition, 'queries', query);
    const parameters = { consistency, maxStalenessMs, minVersion };
    const request = { machine, query, input: JSON.stringify(input), parameters };
    return getResult(
      await session.read(options, (transport, attempt) => transport.queryMachine(request, attempt)),
    );
  };
  const bindNames = (
    functions: object,
    run: (name: string, ...rest: never[]) => unknown,
    count: number,
    isSync = false,
  ): object =>
    Object.fromEntries(
      Object.keys(functions).map(name => [
        name,
        guardFunction(`${machine}.${name}`, count, run.bind(undefined, name), isSync),
      ]),
    );
  return {
    commands: bindNames(definition.commands, runCommand, 2),
    queries: bindNames(definition.queries, runQuery, 2),
    operations: bindNames(definition.commands, toOperation, 1, true),
  } as MachineClient<Definition>;
}

/** A client works with each previous version that has the function, until the upgrade is complete. */
function findOldestVersion(
  { version, previous }: MachineDefinition,
  kind: 'commands' | 'queries',
  name: string,
): number {
  const isInherited = previous !== undefined && Object.hasOwn(previous[kind] ?? {}, name);
  return isInherited ? findOldestVersion(previous, kind, name) : version;
}

const getResult = ({ result }: { readonly result?: unknown }): unknown => result;

/** A single command is sent as a transaction, but its error should be the one that it threw. */
function dropPosition(error: unknown): never {
  throw withoutOperationIndex(error);
}
