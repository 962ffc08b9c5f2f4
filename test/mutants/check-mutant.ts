import { type Check, findChecks, listChecks } from './checker.ts';
import { hasDedicatedCheckers, loadCheckers } from './checkers.ts';
import { printResult } from './child-result.ts';
import { runCheck } from './run-check.ts';
import type { CheckResult, Kill } from './run-mutants.ts';

/*
 * Runs as a child process inside a mutated build and prints which check killed the mutant. The seed
 * or check that killed it last time runs first, which keeps the result reproducible.
 */

const seedsMax = 20_000;
/**
 * Time allowed for killing one mutant. It is measured as CPU time, so machine load has no effect.
 */
const timeLimitMs = 150_000;
const [focus = 'all', moduleList = '', witness = ''] = process.argv.slice(2);
const modules = moduleList.split(',');
let crash: string | undefined;

async function findKill(): Promise<Kill | undefined> {
  if (/^\d+$/.test(witness)) {
    const kill = await checkSeed(Number(witness));
    if (kill !== undefined) return kill;
  }
  const checkers = await loadCheckers(focus, modules);
  let kill = await runChecks(await findChecks(checkers, [witness]));
  const preferred = checkers.filter(({ name }) => witness.startsWith(name));
  for (const checker of new Set([...preferred, ...checkers])) {
    kill ??= await runChecks(await listChecks(checker));
  }
  return kill ?? (hasDedicatedCheckers(focus) ? undefined : simulate());
}

async function runChecks(checks: readonly Check[]): Promise<Kill | undefined> {
  for (const { name, run } of checks) {
    const message = await findFailure(run);
    if (message !== undefined) return { check: name, message };
  }
  return undefined;
}

/** The simulator is loaded lazily because it is large and most mutants are killed without it. */
const loadSimulator = () => import('./seeds.ts');

async function simulate(): Promise<Kill | undefined> {
  const { matchesFocus } = await loadSimulator();
  for (let seed = 1; seed <= seedsMax; seed += 1) {
    if (!matchesFocus(focus, seed)) continue;
    const kill = await checkSeed(seed);
    if (kill !== undefined) return kill;
    if (process.cpuUsage().user / 1000 > timeLimitMs) return undefined;
  }
  return undefined;
}

async function checkSeed(seed: number): Promise<Kill | undefined> {
  const { findViolation } = await loadSimulator();
  const message = await findFailure(() => findViolation(seed));
  return message === undefined ? undefined : { check: `simulator, seed ${seed}`, message, seed };
}

/** Returns the message of a failure that counts as a kill. */
async function findFailure(check: Check['run']): Promise<string | undefined> {
  const outcome = await runCheck(check);
  if (outcome.type === 'inconclusive') crash ??= outcome.message;
  return outcome.type === 'failed' ? outcome.message : undefined;
}

const result: CheckResult = { kill: await findKill(), crash };
printResult(result);
