import { findDefinition, type MachineDefinition } from '../contract/definition.ts';
import { Aborted } from '../contract/draft.ts';
import type { MachineVersion } from './state.ts';

/** Returns the definition of a version. Throws `Aborted` if it is not loaded. */
export function requireDefinition(
  definitions: readonly MachineDefinition[],
  wanted: MachineVersion,
): MachineDefinition {
  const definition = findDefinition(definitions, wanted.name, wanted.version);
  if (definition !== undefined) return definition;
  throw new Aborted(`machineNotFound ${describeMissingCode(definitions, wanted)}`);
}

/** Describes a version that is not among the definitions, and how to load it. */
export function describeMissingCode(
  definitions: readonly MachineDefinition[] | undefined,
  { name, version }: MachineVersion,
): string {
  const loaded = definitions?.find(definition => definition.name === name);
  const problem = `the cluster uses version ${version} of the state machine "${name}"`;
  if (loaded === undefined) {
    return `${problem}, which is not loaded here; pass it with --machine FILE or "machines"`;
  }
  const advice =
    loaded.version > version ? `add version ${version} as its "previous"` : 'load the newer one';
  return `${problem}, but version ${loaded.version} is loaded here; ${advice}`;
}
