import { assert } from '../../common/assert.ts';
import { findDefinition, type MachineDefinition } from '../../machines/contract/definition.ts';
import { Aborted } from '../../machines/contract/draft.ts';
import { customLimits } from '../../machines/custom/limits.ts';
import {
  findFunction,
  guard,
  storeResult,
  storeState,
  stringifyResult,
} from '../../machines/custom/run.ts';
import { describeInactive } from '../../machines/custom/state.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import type { MachineModel } from './model.ts';
import { ModelAborted, type ModelDraft, withKey } from './model-draft.ts';
import { type SampleInput, sampleMachine } from './sample-machine.ts';

/** A machine's state is JSON text. It is undefined once the machine is removed. */
type MachineData = {
  readonly version: number;
  readonly revision: number;
  readonly json: string | undefined;
};
export type CustomData = {
  readonly definitions: readonly MachineDefinition[];
  readonly machines: ReadonlyMap<string, MachineData>;
};

export const getCustomData = (draft: ModelDraft): CustomData => draft.get('custom');

const save = (draft: ModelDraft, name: string, data: MachineData): void =>
  draft.change<CustomData>('custom', {
    machines: withKey(getCustomData(draft).machines, name, data),
  });

function requireActive(draft: ModelDraft, name: string, minVersion = 0) {
  const { machines, definitions } = getCustomData(draft);
  const data = machines.get(name);
  const isActive = data?.json !== undefined;
  if (data?.json === undefined || data.version < minVersion) {
    throw new ModelAborted(describeInactive(name, data && { version: data.version, isActive }));
  }
  const definition = findDefinition(definitions, name, data.version);
  assert(definition !== undefined, 'the model must have the code of an active machine');
  return { data, definition, state: parseState(data.json) };
}

/** Objects in the state have no prototype. */
const parseState = (json: string): never =>
  JSON.parse(json, (_, value) => {
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
    return isObject ? Object.setPrototypeOf(value, null) : value;
  }) as never;

const parseInput = (input: string | undefined): never => (input && JSON.parse(input)) as never;

/** The model shares the validation of data and the wording of errors with the real machine. */
function toJson(state: unknown): string {
  storeState(state);
  return JSON.stringify(state);
}

function runOrAbort<Result>(run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    throw error instanceof Aborted ? new ModelAborted(error.reason) : error;
  }
}

function read(
  draft: ModelDraft,
  { machine, query, input, minVersion }: QueryFields<'custom.read'>,
) {
  const { definition, state } = requireActive(draft, machine, minVersion);
  const run = findFunction(definition, 'queries', query);
  const { nowMs, wallMs } = draft.at;
  return guard(() => {
    const result = storeResult(run(state, parseInput(input), { nowMs, wallMs }));
    return stringifyResult(result, customLimits.queryResultBytes);
  });
}

/** The reference model of custom state machines. It runs their code on a full copy of the state. */
export const customModel: MachineModel<'custom'> = {
  name: 'custom',
  create: (): CustomData => ({ definitions: [], machines: new Map() }),
  operations: {
    'custom.call': (draft, { machine, command, input, minVersion }) =>
      runOrAbort(() => {
        const { data, definition, state } = requireActive(draft, machine, minVersion);
        const run = findFunction(definition, 'commands', command);
        const { nowMs, wallMs, index } = draft.at;
        return guard(() => {
          const result = storeResult(run(state, parseInput(input), { nowMs, wallMs, index }));
          save(draft, machine, { ...data, revision: data.revision + 1, json: toJson(state) });
          return { result: stringifyResult(result, customLimits.commandResultBytes) };
        });
      }),
    'custom.activate': (draft, { machine, version, fromRevision }) => {
      const { machines, definitions } = getCustomData(draft);
      const { initial, previous, migrate } = findDefinition(definitions, machine, version) ?? {};
      const { version: active = 0, revision, json } = machines.get(machine) ?? {};
      const isStart = json === undefined && fromRevision === undefined && version > active;
      const isNext = json !== undefined && active === previous?.version;
      draft.require(isStart || (isNext && revision === fromRevision), 'machineChanged');
      const create = () => toJson(json === undefined ? initial : migrate?.(parseState(json)));
      const next = runOrAbort(() => guard(create));
      save(draft, machine, { version, revision: fromRevision ?? 0, json: next });
      return {};
    },
    'custom.checkpoint': (draft, { machine }) => {
      requireActive(draft, machine);
      return {};
    },
    'custom.remove': (draft, { machine }) => {
      save(draft, machine, { ...requireActive(draft, machine).data, json: undefined });
      return {};
    },
  },
  conditions: {},
  queries: {
    'custom.read': (draft, query: QueryFields<'custom.read'>) => {
      try {
        return { result: runOrAbort(() => read(draft, query)), failure: undefined };
      } catch (error) {
        if (!(error instanceof ModelAborted)) throw error;
        return { result: undefined, failure: error.reason };
      }
    },
  },
  due: () => undefined,
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: random => {
    const input: SampleInput = {
      name: random.pick(['b', 'a', '10', '2', '__proto__'] as const),
      amount: random.below(7) - 2,
    };
    return {
      op: 'custom.call',
      machine: sampleMachine.name,
      command: random.chance(0.85) ? 'add' : 'close',
      input: JSON.stringify(input),
      minVersion: undefined,
    };
  },
  condition: () => undefined,
  question: () => ({
    name: 'custom.read',
    query: { machine: sampleMachine.name, query: 'all', input: undefined, minVersion: undefined },
  }),
};
