import { runCorruptionTrials } from './trials.ts';

/*
 * Child process of a corruption run. Server logs go to its stdout and trial results to the parent.
 */

const [seed, count] = process.argv.slice(2).map(Number);
await runCorruptionTrials({ seed: seed ?? 0, count: count ?? 0 }, trial => process.send?.(trial));
process.disconnect?.();
