import { createHash } from 'node:crypto';
import { AbortScope, unlessAborted } from '../../../common/platform/abort.ts';
import { system, type Timer } from '../../../common/platform/system.ts';
import type { DeliveredJob } from '../backend/backend.ts';
import {
  fillVoidElements,
  type HandlerOutcome,
  outcomeFromResult,
  outcomeFromThrow,
} from '../worker/handler-outcome.ts';
import type { CompleteJob, TransactionalCompletion } from '../worker/transactional-completion.ts';
import type { HandlerScope } from './handler-scope.ts';
import type { StepContext } from './step-types.ts';

export type StepFunction = (context: StepContext) => unknown;

/** What a step's function needs from the job's attempt. */
export type CallLink = {
  readonly job: DeliveredJob;
  readonly scope: HandlerScope;
  /** Returns the handler's signal, for a function that will react to it. */
  useSignal(): AbortSignal;
  readonly jobCompletion: TransactionalCompletion;
  createCompletion(step: string): TransactionalCompletion;
  reportError(error: unknown): void;
};

type Attempt = {
  readonly name: string;
  readonly attempt: number;
  readonly timeoutMs: number | undefined;
};

/** Runs one attempt of a step. `hasCommitted` is true if a transaction may have stored another result. */
export async function callStep(
  link: CallLink,
  run: StepFunction,
  { name, attempt, timeoutMs }: Attempt,
): Promise<{ readonly outcome: HandlerOutcome<unknown>; readonly hasCommitted: boolean }> {
  const timeout = timeoutMs === undefined ? undefined : startTimeout(name, timeoutMs);
  let completion: TransactionalCompletion | undefined;
  let aborts: AbortScope | undefined;
  const commit: CompleteJob = (...args) => {
    // The cluster would take it for the commit of the next attempt, which has the same token.
    timeout?.signal.throwIfAborted();
    completion ??= link.createCompletion(name);
    return completion.createFunction(link.reportError)(...args);
  };
  const context: StepContext = {
    attempt,
    get idempotencyKey() {
      // An ID can be used again after its job is removed, and by other clusters.
      const identity = JSON.stringify([link.job.queue, link.job.id, link.job.added_at, name]);
      return createHash('sha256').update(identity).digest('hex').slice(0, 32);
    },
    get signal() {
      if (timeout === undefined) return link.useSignal();
      aborts ??= new AbortScope(link.useSignal(), timeout.signal);
      return aborts.signal;
    },
    commit: commit as StepContext['commit'],
  };
  const finishCalls = async (): Promise<HandlerOutcome<never> | undefined> => {
    const failure = await link.jobCompletion.finish(name);
    return (await completion?.finish()) ?? failure;
  };
  let outcome: HandlerOutcome<unknown>;
  try {
    const running = Promise.resolve(link.scope.runStep(name, () => run(context)));
    const result = await (timeout ? unlessAborted(running, timeout.signal) : running);
    outcome =
      (await finishCalls()) ??
      outcomeFromResult(completion?.committed ? undefined : fillVoidElements(result));
  } catch (thrownValue) {
    outcome = outcomeFromThrow(timeout?.signal.reason ?? thrownValue);
    await finishCalls();
  }
  system.clearTimeout(timeout?.timer);
  aborts?.detach();
  return { outcome, hasCommitted: completion !== undefined };
}

function startTimeout(
  name: string,
  ms: number,
): { readonly signal: AbortSignal; readonly timer: Timer } {
  const controller = new AbortController();
  const timer = system.setTimeout(() => {
    const error = new Error(`the step ${JSON.stringify(name)} timed out after ${ms} ms`);
    controller.abort(Object.assign(error, { name: 'TimeoutError' }));
  }, ms);
  return { signal: controller.signal, timer };
}
