import { findDefinition, type MachineDefinition } from '../contract/definition.ts';
import type { States } from '../contract/draft.ts';
import { customState, type MachineVersion } from '../custom/state.ts';
import type { Command } from './command.ts';
import type { Operation } from './registry.ts';

type State = {
  readonly states: States;
  readonly definitions?: readonly MachineDefinition[] | undefined;
};

/** Describes an active custom state machine whose code is not loaded, if there is one. */
export function findMissingCode({ states, definitions }: State): string | undefined {
  for (const active of customState(states).versions) {
    const problem = describeIfMissing(definitions, active);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/** Describes code that the command may run but that is not loaded, if there is any. */
export function findMissingCodeFor(state: State, command: Command): string | undefined {
  if (command.type === 'tick') return findMissingCodeIn(state, command.operations);
  if (command.type !== 'transact') return undefined;
  for (const { transaction } of command.items) {
    const { success, failure } = transaction;
    const problem = findMissingCodeIn(state, success) ?? findMissingCodeIn(state, failure);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function findMissingCodeIn(state: State, operations: readonly Operation[]): string | undefined {
  for (const operation of operations) {
    if (operation.op !== 'custom.call' && operation.op !== 'custom.activate') continue;
    const { machine: name } = operation;
    const wanted =
      operation.op === 'custom.activate'
        ? { name, version: operation.version }
        : customState(state.states).versions.find(active => active.name === name);
    const problem = wanted && describeIfMissing(state.definitions, wanted);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function describeIfMissing(
  definitions: readonly MachineDefinition[] | undefined,
  { name, version }: MachineVersion,
): string | undefined {
  if (findDefinition(definitions, name, version) !== undefined) return undefined;
  const loaded = definitions?.find(definition => definition.name === name);
  const problem = `the cluster uses version ${version} of the state machine "${name}"`;
  if (loaded === undefined) {
    return `${problem}, which is not loaded here; pass it with --machine FILE or "machines"`;
  }
  const advice =
    loaded.version > version ? `add version ${version} as its "previous"` : 'load the newer one';
  return `${problem}, but version ${loaded.version} is loaded here; ${advice}`;
}
