import { realpathSync } from 'node:fs';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import type { MachineSource } from '../../server/core/machine-code.ts';
import { CodeProcess } from './code-process.ts';
import { digestSource } from './digest-source.ts';
import { loadMachineFiles } from './load-machines.ts';

export type OpenMachineFiles = MachineSource & {
  readonly definitions: readonly MachineDefinition[];
  /** Set if the code must run in the server's process. */
  readonly warning: string | undefined;
  close(): Promise<void>;
};

/**
 * Loads the `--machine` files of a server, and starts its code process. That happens now, and not at
 * the first call, because a deployment replaces the files before it restarts the servers.
 */
export async function openMachineFiles(files: readonly string[] = []): Promise<OpenMachineFiles> {
  const loaded = (await loadMachineFiles(files)).map(({ file, definitions }) => ({
    path: realpathSync(file),
    definitions,
  }));
  const fileDigests = new Map<string, string>();
  const updateDigests = (): void => {
    for (const { path, definitions } of loaded) {
      const digest = digestSource(path);
      for (const { name } of definitions) fileDigests.set(name, digest);
    }
  };
  const paths = loaded.map(({ path }) => path);
  const codeProcess = paths.length === 0 ? undefined : new CodeProcess(paths, updateDigests);
  const failure = await codeProcess?.start();
  if (failure !== undefined) {
    await codeProcess?.close();
    updateDigests();
  }
  return {
    definitions: loaded.flatMap(({ definitions }) => definitions),
    channel: failure === undefined ? codeProcess : undefined,
    fileDigests,
    warning:
      failure &&
      `cannot load the --machine files in a child process (${failure}), so their code runs in ` +
        'this server, and a crash in it ends the server',
    close: async () => codeProcess?.close(),
  };
}
