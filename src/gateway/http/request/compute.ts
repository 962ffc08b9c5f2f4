import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { system } from '../../../common/platform/system.ts';
import { scheduler } from '../../../common/scheduling/scheduler.ts';
import { runToEnd, type Steps } from '../../../common/steps.ts';
import { cheapWriteMaxBytes } from '../../../machines/runtime/quota/write-cost.ts';
import type { Exchange } from '../exchange.ts';

const tooSlowError = new ClusterError(
  'overloaded',
  'the gateway could not process this large request before its deadline; split it, send fewer ' +
    'at once, or allow more time with X-Deadline-Ms',
);

/**
 * Runs work in proportion to a body of `sizeBytes`. Large work takes turns with other requests, and
 * is rejected with `overloaded` at the deadline, so call this only while the request has had no effect.
 */
export function computeInSlices<Result>(
  ctx: Exchange,
  sizeBytes: number,
  steps: Steps<Result>,
): Result | Promise<Result> {
  if (sizeBytes <= cheapWriteMaxBytes) return runToEnd(steps);
  return scheduler.run(sizeBytes, untilDeadline(ctx, steps));
}

function* untilDeadline<Result>(ctx: Exchange, steps: Steps<Result>): Steps<Result> {
  for (;;) {
    if (system.now() >= (ctx.state.endsAtMs ?? 0)) throw tooSlowError;
    const step = steps.next();
    if (step.done) return step.value;
    yield;
  }
}
