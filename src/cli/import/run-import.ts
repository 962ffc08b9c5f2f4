import { Presets, SingleBar } from 'cli-progress';
import { printNotice } from '../support/print.ts';

export type ProgressListener = (phase: string, done: number, total: number) => void;

type Import<Result> = {
  readonly run: () => Promise<Result>;
  /** Says what has been changed so far, and what to do after a failure. */
  readonly getAdvice: () => string;
};

export const nothingChanged = 'Nothing was changed';
export const incompleteCopy = 'The copy is incomplete; run the import again with --replace';
const interruptedExitCode = 130;

/** Runs an import with a progress bar that counts `unit`. A failure or Ctrl-C gets the advice. */
export async function runImport<Result>(
  unit: string,
  create: (onProgress: ProgressListener) => Import<Result>,
): Promise<Result> {
  const bar = new SingleBar(
    { format: `{phase} {bar} {value} of {total} ${unit}`, noTTYOutput: true, notTTYSchedule: 5000 },
    Presets.shades_classic,
  );
  const { run, getAdvice } = create((phase, done, total) => {
    if (bar.isActive) bar.update(done, { phase });
    else bar.start(total, done, { phase });
  });
  process.once('SIGINT', () => {
    bar.stop();
    printNotice(`interrupted. ${getAdvice()}`);
    process.exit(interruptedExitCode);
  });
  try {
    return await run();
  } catch (error) {
    (error as Error).message += `. ${getAdvice()}`;
    throw error;
  } finally {
    bar.stop();
  }
}
