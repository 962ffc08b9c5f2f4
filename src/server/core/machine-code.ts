import { createHash } from 'node:crypto';
import type { CodeChannel } from '../../host/custom/isolation/protocol.ts';
import { listVersions, type MachineDefinition } from '../../machines/contract/definition.ts';
import { toLabel } from '../../machines/custom/define.ts';
import type { MachineCode } from '../../transport/generated/gossipraft/MachineCode.ts';

/** What a server knows about machines that were loaded from files. */
export type MachineSource = {
  /** The process that runs their code. Without one, the server runs it. */
  readonly channel?: CodeChannel | undefined;
  /** The hash of each machine's files, by its name. It changes if a new process loads edited files. */
  readonly fileDigests?: ReadonlyMap<string, string>;
};

/** Returns a function that identifies the loaded code, so that servers can be compared. */
export function describeMachineCode(
  definitions: readonly MachineDefinition[],
  { fileDigests }: MachineSource,
): () => MachineCode[] {
  const machines = definitions.map(definition => ({
    name: definition.name,
    code: { label: toLabel(definition), functionsDigest: digestFunctions(definition) },
  }));
  return () =>
    machines.map(({ name, code }) => ({ ...code, filesDigest: fileDigests?.get(name) ?? '' }));
}

/** Leaves out `initial`, which can hold the time at which the module was loaded. */
function digestFunctions(definition: MachineDefinition): string {
  const sources = listVersions(definition).map(({ commands, queries, migrate }) =>
    [commands, queries, { migrate }].map(functions =>
      Object.entries(functions)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([name, run]) => [name, String(run).replaceAll('\r\n', '\n')]),
    ),
  );
  return createHash('sha256').update(JSON.stringify(sources)).digest('hex').slice(0, 16);
}
