import pLimit from 'p-limit';
import type { Step } from './step-runner.ts';

/** Steps wait for disks and timers, so this keeps two cores busy only together with the idle lane. */
const concurrency = 2;

/**
 * Runs steps in two lanes. One has those that depend on the real clock. The other has idle priority,
 * and continues with `spare` steps for as long as the first is busy.
 */
export async function runQueue(
  run: (step: Step) => Promise<void>,
  steps: readonly Step[],
  spare: Iterable<Step> = [],
): Promise<void> {
  const runAll = (mode: Step['mode'], count: number) =>
    pLimit(count).map(
      steps.filter(step => step.mode === mode),
      step => run(step),
    );
  let isBusy = true;
  const runNormalLane = async (): Promise<void> => {
    await runAll('shared', concurrency);
    await runAll('exclusive', 1);
    isBusy = false;
  };
  const runIdleLane = async (): Promise<void> => {
    await runAll('idle', concurrency);
    for (const step of spare) {
      if (!isBusy) return;
      await run(step);
    }
  };
  await Promise.all([runNormalLane(), runIdleLane()]);
}
