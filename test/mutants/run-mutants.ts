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

/** The result of running the checks against one mutant. */
export type HuntResult = {
  readonly found: Found | undefined;
  /** The error, if the mutated build crashed in a way that does not count as a kill. */
  readonly broken: string | undefined;
};

export type MutantResult = HuntResult & { readonly name: string; readonly tookMs: number };

/** Failure messages are truncated to this length, because randomized checks produce long ones. */
const whatMaxLength = 300;

/** Describes which check killed a mutant, or why it survived. */
export function verdictOf({ found, broken }: HuntResult): string {
  if (found !== undefined) return `${found.checker}: ${found.what.slice(0, whatMaxLength)}`;
  return broken === undefined
    ? 'SURVIVED'
    : `SURVIVED (crashed without failing a check): ${broken}`;
}

const run = promisify(execFile);
const parallel = 2;
const seedsThatPass = 2000;

/** Tests each mutant in a separate process. */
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
  const hunt = join(bench.folder, 'test/mutants/check-mutant.js');
  const { stdout } = await run(process.execPath, [hunt, ...how]);
  const { found, broken }: HuntResult = JSON.parse(stdout);
  return { found: (await isOurFault(found)) ? undefined : found, broken };
}

/**
 * Returns whether the seed also fails without the mutant, which voids the kill. The first seeds are
 * not rerun, because `test/simulation/seeds.extended.test.ts` verifies that they pass.
 */
const isOurFault = async (found: Found | undefined): Promise<boolean> =>
  (found?.seed ?? 0) > seedsThatPass && (await runSeed(found?.seed ?? 0)).type === 'failed';
