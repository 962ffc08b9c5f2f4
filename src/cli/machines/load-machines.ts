import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import { parseDefinition, parseDefinitions } from '../../machines/custom/define.ts';
import { importFile } from '../support/import-file.ts';

export type MachineFile = {
  readonly file: string;
  readonly definitions: readonly MachineDefinition[];
};

/** Like `loadMachineFiles`, for the definitions alone. */
export const loadMachines = async (files: readonly string[] = []): Promise<MachineDefinition[]> =>
  (await loadMachineFiles(files)).flatMap(({ definitions }) => definitions);

/** Imports the files of `--machine`. Throws a StartupError that names the faulty file. */
export async function loadMachineFiles(files: readonly string[]): Promise<MachineFile[]> {
  const loaded: MachineFile[] = [];
  try {
    for (const file of files) {
      const exported = [await importDefault(file)].flat();
      const where = `the default export of ${file}`;
      if (exported.length === 0) throw new StartupError(`${where} is an empty array`);
      loaded.push({ file, definitions: exported.map(machine => parseDefinition(machine, where)) });
    }
    parseDefinitions(
      loaded.flatMap(({ definitions }) => definitions),
      '--machine',
    );
    return loaded;
  } catch (error) {
    throw error instanceof InvalidArgumentError ? new StartupError(error.message) : error;
  }
}

async function importDefault(file: string): Promise<unknown> {
  const path = resolve(file);
  if (!existsSync(path)) throw new StartupError(`--machine: ${path} does not exist`);
  const module = await importFile(path).catch((error: unknown) => {
    throw new StartupError(`--machine: cannot load ${path}: ${String(error)}`);
  });
  // A module that was compiled to CommonJS nests its default export.
  const exported = module.default?.__esModule ? module.default.default : module.default;
  if (exported !== undefined) return exported;
  throw new StartupError(
    `--machine: ${path} has no default export; add "export default defineMachine({ ... })"`,
  );
}
