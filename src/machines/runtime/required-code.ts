import { featureLevels } from '../../common/feature-levels.ts';
import { findDefinition, type MachineDefinition } from '../contract/definition.ts';
import type { States } from '../contract/draft.ts';
import { describeMissingCode } from '../custom/missing-code.ts';
import { customState, type MachineVersion } from '../custom/state.ts';
import type { Command } from './command.ts';
import type { Operation } from './registry.ts';

/* Below `featureLevels.customEffects`, apply runs user code, so a server cannot do without it. */

type State = {
  readonly level: number;
  readonly states: States;
  readonly definitions?: readonly MachineDefinition[] | undefined;
};

/** Describes an active custom state machine whose code apply needs but lacks, if there is one. */
export function findMissingCode({ level, states, definitions }: State): string | undefined {
  if (level >= featureLevels.customEffects) return undefined;
  for (const active of customState(states).versions) {
    const problem = describeIfMissing(definitions, active);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/** Describes code that the command may run but that is not loaded, if there is any. */
export function findMissingCodeFor(state: State, command: Command): string | undefined {
  if (state.level >= featureLevels.customEffects) return undefined;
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
  wanted: MachineVersion,
): string | undefined {
  const isLoaded = findDefinition(definitions, wanted.name, wanted.version) !== undefined;
  return isLoaded ? undefined : describeMissingCode(definitions, wanted);
}
