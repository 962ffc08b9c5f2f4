import type { Checker } from './checker.ts';
import { checkersFor, isAlone } from './checkers.ts';
import type { Found, HuntResult } from './run-mutants.ts';

/*
 * Runs as a child process inside a mutated build and prints which check killed the mutant. The seed
 * or checker that killed it last time runs first, which keeps the result reproducible.
 */

const seedsMax = 20_000;
/** A limit on CPU time, so that it does not depend on machine load. */
const timeLimitMs = 150_000;
const [focus = 'all', planted = '', witness = ''] = process.argv.slice(2);
const rooms = planted.split(',');
let broken: string | undefined;

async function hunt(): Promise<Found | undefined> {
  if (/^\d+$/.test(witness)) {
    const again = await judge(Number(witness));
    if (again !== undefined) return again;
  }
  const able = await checkersFor(focus, rooms);
  const known = able.filter(({ name }) => name === witness);
  for (const { name, run } of new Set([...known, ...able])) {
    const what = await told(run);
    if (what !== undefined) return { checker: name, what };
  }
  return isAlone(focus) ? undefined : simulate();
}

/** The simulator is loaded lazily because it is large and most mutants are killed without it. */
const simulator = () => import('./seeds.ts');

async function simulate(): Promise<Found | undefined> {
  const { isAimed } = await simulator();
  for (let seed = 1; seed <= seedsMax; seed += 1) {
    if (!isAimed(focus, seed)) continue;
    const found = await judge(seed);
    if (found !== undefined) return found;
    if (process.cpuUsage().user / 1000 > timeLimitMs) return undefined;
  }
  return undefined;
}

async function judge(seed: number): Promise<Found | undefined> {
  const { violationIn } = await simulator();
  const what = await told(() => violationIn(seed));
  return what === undefined ? undefined : { checker: `simulator, seed ${seed}`, what, seed };
}

/**
 * Runs a check and returns its failure message. A SyntaxError, ReferenceError or TypeError suggests
 * an invalid mutant and does not count as a kill.
 */
async function told(check: Checker['run']): Promise<string | undefined> {
  try {
    return await check();
  } catch (error) {
    const isBroken = [SyntaxError, ReferenceError, TypeError].some(kind => error instanceof kind);
    if (!isBroken && error instanceof Error) return `${error.name}: ${error.message}`;
    broken ??= String(error);
    return undefined;
  }
}

const result: HuntResult = { found: await hunt(), broken };
process.stdout.write(JSON.stringify(result));
