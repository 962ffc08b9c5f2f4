import { exitWithError } from '../../src/cli/support/fail.ts';
import { recordRun } from './record-run.ts';

/** A program that runs when it is imported reads its arguments from `process.argv[3]` on. */
type Program = (args: string[]) => Promise<unknown>;

/** Runs the program that `npm run SCRIPT -- NAME` selects, or lists the names. */
export async function runNamed(
  script: string,
  programs: Readonly<Record<string, Program>>,
): Promise<void> {
  const [, , name = '', ...args] = process.argv;
  if (Object.hasOwn(programs, name)) {
    recordRun(script);
    await programs[name]?.(args).catch(exitWithError);
    return;
  }
  const names = Object.keys(programs).join(', ');
  console.error(`npm run ${script} -- NAME: got "${name}", expected one of ${names}`);
  process.exitCode = 2;
}
