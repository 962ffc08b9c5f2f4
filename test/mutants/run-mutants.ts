import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { runSeed } from '../../src/simulation/run-seed.ts';
import type { Mutant } from './mutant.ts';
import { Workbench } from './plant.ts';
import { readWitnesses, type Witnesses } from './witnesses.ts';

export type Found = {
  readonly checker: string;
  readonly what: string;
  readonly seed?: number;
};

/** What a hunt says in the end. */
export type HuntResult = {
  readonly found: Found | undefined;
  /** How the program with the bug in it breaks by itself, without anybody's having looked. */
  readonly broken: string | undefined;
};

export type MutantResult = HuntResult & { readonly name: string; readonly tookMs: number };

/** Of a finding as it is told; what random runs have found may be very long. */
const whatMaxLength = 300;

/** Who has found a bug, or why nobody has. */
export function verdictOf({ found, broken }: HuntResult): string {
  if (found !== undefined) return `${found.checker}: ${found.what.slice(0, whatMaxLength)}`;
  return broken === undefined ? 'NOT FOUND' : `NOT FOUND, it only breaks: ${broken}`;
}

const run = promisify(execFile);
const parallel = 2;
const seedsThatPass = 2000;

/** Hunts these mutants, each in a process of its own. */
export async function runMutants(
  onResult: (result: MutantResult) => void,
  wanted: readonly Mutant[],
): Promise<MutantResult[]> {
  const waiting = [...wanted];
  const witnesses = readWitnesses();
  const results: MutantResult[] = [];
  const worker = async (place: number): Promise<void> => {
    const bench = new Workbench(`bench-${process.pid}-${place}`);
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const startedAt = performance.now();
      const outcome = await huntOne(mutant, bench, witnesses).catch(
        (error: Error): HuntResult => ({ found: undefined, broken: error.message }),
      );
      const result = { name: mutant.name, tookMs: performance.now() - startedAt, ...outcome };
      results.push(result);
      onResult(result);
    }
    bench.remove();
  };
  await Promise.all(Array.from({ length: parallel }, (_, place) => worker(place)));
  return results;
}

async function huntOne(
  mutant: Mutant,
  bench: Workbench,
  witnesses: Witnesses,
): Promise<HuntResult> {
  bench.plant(mutant);
  const witness = witnesses[mutant.name];
  const rooms = new Set(mutant.edits.map(({ file }) => file.split('/')[1]));
  const how = [mutant.focus ?? 'all', [...rooms].join()];
  if (witness !== undefined) how.push(String(witness));
  const hunt = join(bench.folder, 'test/mutants/hunt.js');
  const { stdout } = await run(process.execPath, [hunt, ...how]);
  const { found, broken }: HuntResult = JSON.parse(stdout);
  return { found: (await isOurFault(found)) ? undefined : found, broken };
}

/**
 * A seed that fails without the bug, too, has not found it. Of the first ones it is known that they
 * pass: `test/simulation/seeds.extended.test.ts` runs them all.
 */
const isOurFault = async (found: Found | undefined): Promise<boolean> =>
  (found?.seed ?? 0) > seedsThatPass && (await runSeed(found?.seed ?? 0)).type === 'failed';
