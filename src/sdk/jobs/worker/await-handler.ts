import { system } from '../../../common/platform/system.ts';
import { timerMaxMs } from '../../../common/types.ts';
import { JobEnded } from '../job.ts';

/** Time that a handler aborted by `close` has to return before its job is released. */
export const closeAbortGraceMs = 2000;

type Limits = { readonly timeoutMs: number | null; readonly abortGraceMs: number };

/**
 * Runs a handler, and aborts it at the job's timeout. Resolves with undefined if the handler does
 * not return in time after it was aborted.
 */
export function awaitHandler<Outcome>(
  handle: () => Promise<Outcome>,
  controller: AbortController,
  { timeoutMs, abortGraceMs }: Limits,
): Promise<Outcome | undefined> {
  const { signal } = controller;
  let timer =
    // A timeout beyond the timer limit (about 24 days) is not enforced locally.
    timeoutMs === null || timeoutMs > timerMaxMs
      ? undefined
      : system.setTimeout(() => controller.abort(new JobEnded('timedOut')), timeoutMs);
  return new Promise<Outcome | undefined>((resolve, reject) => {
    signal.addEventListener('abort', () => {
      const isClosing = (signal.reason as JobEnded).reason === 'closed';
      system.clearTimeout(timer);
      timer = system
        .setTimeout(() => resolve(undefined), isClosing ? closeAbortGraceMs : abortGraceMs)
        .unref();
    });
    handle().then(resolve, reject);
  }).finally(() => system.clearTimeout(timer));
}
