import assert from 'node:assert/strict';
import type { ProcessorContext } from '../../../src/sdk/jobs/index.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { type Fault, StepWorld } from './step-world.ts';

const leaves = [
  'step',
  'step',
  'flaky',
  'failing',
  'sleep',
  'receive',
  'timedReceive',
  'log',
  'log',
  'progress',
  'dependencies',
] as const;
const branches = ['race', 'race', 'all', 'sequence', 'sequence', 'loop', 'catch'] as const;
type Program = (typeof leaves)[number] | readonly [(typeof branches)[number], Program, Program];

function generate(random: Random, depth: number): Program {
  if (depth === 0 || random.chance(0.1)) return random.pick(leaves);
  return [random.pick(branches), generate(random, depth - 1), generate(random, depth - 1)];
}

/** One run of a generated handler. Its trace has everything that it observes, in order. */
class HandlerRun {
  readonly trace: string[] = [];
  readonly lines: string[] = [];
  readonly messageNames: string[] = [];
  isOver = false;
  readonly #world: StepWorld;
  readonly #context: ProcessorContext;
  #progress = 0;

  constructor(world: StepWorld, context: ProcessorContext) {
    this.#world = world;
    this.#context = context;
  }

  async evaluate(program: Program, name: string): Promise<unknown> {
    const value = await (typeof program === 'string'
      ? this.#call(program, name)
      : this.#combine(program, name));
    if (this.isOver) await new Promise(() => undefined);
    this.trace.push(`${name}=${value}`);
    return value;
  }

  async #combine([kind, left, right]: Exclude<Program, string>, name: string): Promise<unknown> {
    const first = () => this.evaluate(left, `${name}l`);
    const second = () => this.evaluate(right, `${name}r`);
    if (kind === 'race') return await Promise.race([first(), second()]);
    if (kind === 'all') return await Promise.all([first(), second()]);
    if (kind === 'catch') return await first().catch(async error => `${error} ${await second()}`);
    if (kind === 'sequence') return [await first(), await second()];
    for (const index of [0, 1]) await this.evaluate(left, `${name}${index}`);
    return name;
  }

  #call(kind: Program & string, name: string): Promise<unknown> {
    const { step, sleep, receive, log, progress, dependencies } = this.#context;
    // The argument differs between runs, and is negative in the later ones.
    const remainingMs = 1000 + 5000 * name.length - this.#world.log.wallMs;
    switch (kind) {
      case 'sleep':
        return sleep(name, remainingMs).then(() => name);
      case 'receive':
      case 'timedReceive':
        this.messageNames.push(name);
        return receive(name, kind === 'receive' ? {} : { timeoutMs: remainingMs });
      case 'log':
        this.lines.push(name);
        return log(name).then(() => name);
      case 'progress':
        this.#progress += 1;
        return progress(this.#progress).then(() => name);
      case 'dependencies':
        return dependencies().then(() => name);
      default:
        return step(
          name,
          async ({ attempt }) => {
            await this.#world.delay();
            const value = `${name}@${this.#world.log.state.appliedIndex}`;
            if (kind === 'failing' || (kind === 'flaky' && attempt === 1)) throw new Error(value);
            return value;
          },
          { maxAttempts: 2, backoff: { kind: 'fixed', ms: name.endsWith('l') ? 0 : 15_000 } },
        );
    }
  }
}

const runsMax = 100;

/** Runs a job to its end, with a fault at one point. Returns the number of points. */
async function runJob(
  program: Program,
  seed: number,
  fault?: Fault,
  faultPoint?: number,
): Promise<number> {
  const [world, random] = [new StepWorld(seed), new Random(seed)];
  const runs: HandlerRun[] = [];
  const sent = new Set<string>();
  const sendSome = (chance: number): void => {
    for (const name of runs.at(-1)?.messageNames.toReversed() ?? [])
      if (!sent.has(name) && random.chance(chance) && sent.add(name)) world.send(name);
  };
  let pointCount = 0;
  world.onPoint = () => {
    sendSome(0.05);
    pointCount += 1;
    return pointCount === faultPoint ? fault : undefined;
  };
  while (world.end === undefined) {
    assert.ok(runs.length < runsMax, 'the job does not end');
    await world.run(async (_, context) => {
      const run = new HandlerRun(world, context);
      runs.push(run);
      await run.evaluate(program, 'p');
      run.isOver = true;
    });
    for (const run of runs) run.isOver = true;
    sendSome(0.6);
    world.pass(random.pick([0, 15_000, 30_000]));
  }
  checkRuns(world, runs, fault === 'crash');
  return pointCount;
}

function checkRuns(
  { lines, progress, errors, end }: StepWorld,
  runs: readonly HandlerRun[],
  hasCrashed: boolean,
): void {
  const last = runs.at(-1) ?? assert.fail('no run');
  for (const { trace } of runs)
    assert.deepEqual(
      last.trace.slice(0, trace.length),
      trace,
      'a rerun contradicts an earlier run',
    );
  assert.deepEqual([end?.action, errors], ['complete', []]);
  assert.deepEqual(lines, [...new Set(lines)], 'a line is repeated');
  if (hasCrashed) return;
  assert.deepEqual(lines, last.lines, 'a line is missing');
  assert.deepEqual(progress, [...new Set(progress)], 'progress is repeated');
}

/** Interrupts a generated handler at each of its points. Throws if a rerun takes another path. */
export async function checkReplay(seed: number): Promise<void> {
  const random = new Random(seed);
  const race: Program = ['race', generate(random, 2), generate(random, 2)];
  // The waits at the end make the job rerun after the losers of its races have ended.
  const program: Program = ['sequence', ['catch', race, 'step'], ['loop', 'receive', 'receive']];
  const run = (fault?: Fault, point?: number) =>
    runJob(program, seed, fault, point).catch(cause => {
      const replay = `STEPS_SEED=${seed}, ${fault ?? 'no fault'} at point ${point ?? 0}`;
      throw new Error(`${cause.message} (${replay}): ${JSON.stringify(program)}`, { cause });
    });
  const points = Array.from({ length: await run() }, (_, index) => index + 1);
  await Promise.all(
    points.flatMap(point => [
      run('crash', point),
      run(random.pick(['close', 'lostResponse'] as const), point),
    ]),
  );
}
