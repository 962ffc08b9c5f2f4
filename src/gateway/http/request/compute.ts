import { processSlices } from '../../../common/platform/slice-queue.ts';
import { runToEnd, type Steps } from '../../../common/steps.ts';
import { cheapWriteMaxBytes } from '../../../machines/runtime/write-cost.ts';
import type { Exchange } from '../exchange.ts';
import { requireTimeLeftMs } from '../request-state.ts';

/**
 * Runs work in proportion to a request's body. A large body takes turns with other requests, and is
 * rejected with `overloaded` once its deadline has passed. Call it only before the request has an effect.
 */
export function computeOnBody<Result>(
  ctx: Exchange,
  { length }: Uint8Array,
  steps: Steps<Result>,
): Result | Promise<Result> {
  if (length <= cheapWriteMaxBytes) return runToEnd(steps);
  return processSlices.run(length, untilDeadline(ctx, steps), ctx.state.permit?.markBulk);
}

function* untilDeadline<Result>(ctx: Exchange, steps: Steps<Result>): Steps<Result> {
  for (;;) {
    requireTimeLeftMs(ctx);
    const step = steps.next();
    if (step.done) return step.value;
    yield;
  }
}
