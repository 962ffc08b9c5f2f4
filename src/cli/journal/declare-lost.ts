import { RequestProblem } from '../../api/core/problem.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type LossOptions, requireAcceptance } from '../support/accept-loss.ts';
import type { ClientOptions } from '../support/access.ts';
import { printResult } from '../support/print.ts';
import { withJournal } from './journal.ts';

type DeclareOptions = ClientOptions & LossOptions & { readonly force?: boolean };

/** Each member reads the files that overlap the range. */
const timeoutMs = 30_000;

/** `gossip-raft journal declare-lost FIRST LAST` */
export function declareLost(first: number, last: number, options: DeclareOptions): Promise<void> {
  if (last < first) throw new StartupError(`the last entry must be at least ${first}, got ${last}`);
  const { force, yes } = options;
  return withJournal(options, async api => {
    const body = { first, last, force, dryRun: yes !== true };
    const result = await api
      .call('POST /v1/entries/lost', { body, expects: 'declared' }, { timeoutMs })
      .catch(explainRefusal);
    const entries = `entries ${first} to ${last}`;
    const effect = 'the readers and consumers that may need them fail';
    const loss = `this gives up ${entries} for good, even if a backup has them, and ${effect}`;
    requireAcceptance([loss], options);
    printResult(options, result, `declared ${entries} lost; ${effect}`);
  });
}

function explainRefusal(error: unknown): never {
  if (!(error instanceof RequestProblem) || error.code !== 'notLost') throw error;
  throw new StartupError(
    `${error.message}; nothing was changed. Name a range that "gossip-raft doctor" reports ` +
      'while every member runs. With --force, the command would delete the intact copies too',
  );
}
