import { runSeed } from '../../src/simulation/run-seed.ts';
import { getScope, listSuites } from './checkers.ts';
import type { Mutant } from './mutant.ts';
import { MutantBuild } from './mutant-build.ts';
import { readWitnesses, type Witnesses } from './witnesses.ts';

export type Kill = {
  readonly check: string;
  readonly message: string;
  readonly seed?: number;
};

/** The result of running the checks against one mutant. */
export type CheckResult = {
  readonly kill: Kill | undefined;
  /** The error, if the mutated build crashed or timed out, which does not count as a kill. */
  readonly crash: string | undefined;
};

export type MutantResult = CheckResult & { readonly name: string; readonly tookMs: number };

/** Failure messages are truncated to this length, because randomized checks produce long ones. */
const messageMaxLength = 300;

/** Describes which check killed a mutant, or why it survived. */
export function formatVerdict({ kill, crash }: CheckResult): string {
  if (kill !== undefined) return `${kill.check}: ${kill.message.slice(0, messageMaxLength)}`;
  return crash === undefined ? 'SURVIVED' : `SURVIVED (crashed or timed out): ${crash}`;
}

const concurrency = 2;

/** Tests each mutant in a separate process. */
export function runMutants(
  onResult: (result: MutantResult) => void,
  selected: readonly Mutant[],
): Promise<MutantResult[]> {
  const witnesses = readWitnesses();
  return mapOnBuilds(selected, async (mutant, build) => {
    const startedAt = performance.now();
    const outcome = await testMutant(mutant, build, witnesses).catch(
      (error: Error): CheckResult => ({ kill: undefined, crash: error.message }),
    );
    const result = { name: mutant.name, tookMs: performance.now() - startedAt, ...outcome };
    onResult(result);
    return result;
  });
}

/**
 * Runs every check that killed a mutant on the unmutated code, and describes those that did not pass.
 * Such a check would "kill" any mutant.
 */
export async function findBaselineFailures(
  tested: readonly Mutant[],
  results: readonly CheckResult[],
): Promise<string[]> {
  const killers = results.flatMap(({ kill }) =>
    kill && kill.seed === undefined ? kill.check : [],
  );
  const names = [...new Set(killers)];
  const suites = new Set(tested.flatMap(mutant => listSuites(...getScope(mutant))));
  const bySuite = await mapOnBuilds([...suites], (suite, build) =>
    build.run<[string, string | null][]>('check-baseline.js', [suite, ...names]),
  );
  const verdicts = bySuite.flat();
  const missing = names.filter(name => !verdicts.some(([other]) => other === name));
  return [
    ...missing.map(name => `${name}: not found`),
    ...verdicts.flatMap(([name, failure]) => (failure === null ? [] : `${name}: ${failure}`)),
  ];
}

/** Processes the items concurrently, with one build per worker. Results are in order of completion. */
async function mapOnBuilds<Item, Result>(
  items: readonly Item[],
  handle: (item: Item, build: MutantBuild) => Promise<Result>,
): Promise<Result[]> {
  const waiting = [...items];
  const results: Result[] = [];
  const worker = async (index: number): Promise<void> => {
    const build = new MutantBuild(`bench-${process.pid}-${index}`);
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) {
      results.push(await handle(item, build));
    }
    build.remove();
  };
  await Promise.all(
    Array.from({ length: Math.min(concurrency, items.length) }, (_, index) => worker(index)),
  );
  return results;
}

async function testMutant(
  mutant: Mutant,
  build: MutantBuild,
  witnesses: Witnesses,
): Promise<CheckResult> {
  build.apply(mutant);
  const witness = witnesses[mutant.name];
  const args = getScope(mutant).map(String);
  if (witness !== undefined) args.push(String(witness));
  const { kill, crash } = await build.run<CheckResult>('check-mutant.js', args);
  return { kill: (await failsWithoutMutant(kill)) ? undefined : kill, crash };
}

/** Returns whether the seed also fails without the mutant, which voids the kill. */
const failsWithoutMutant = async (kill: Kill | undefined): Promise<boolean> =>
  kill?.seed !== undefined && (await runSeed(kill.seed)).type === 'failed';
