import { RequestProblem } from './problem.ts';

/** Refuses a request that would delete more than it names. Each loss is a clause of the error. */
export function refuseLosses(losses: readonly string[]): void {
  if (losses.length === 0) return;
  throw new RequestProblem(
    'unconfirmedLoss',
    losses.join('; '),
    'Nothing was changed. To accept that, repeat the request with "confirm" set to true.',
  );
}
