import { stepNameSchema } from '../../../api/jobs/steps.ts';
import { assertArgument } from '../../../common/errors/arguments.ts';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { defaultRetryRules } from '../../../machines/jobs/job.ts';
import { formatStepKey, hasEnded, type StepRef } from '../../../machines/jobs/steps/step.ts';
import { type HandlerOutcome, markAsFinal, outcomeFromThrow } from '../worker/handler-outcome.ts';
import { ObservedPromise } from './observed-promise.ts';
import { ReceiveTracker } from './receive-tracker.ts';
import { ReplayFilter } from './replay-filter.ts';
import { parseReceiveTimeoutMs, parseSleepMs, parseStepArguments } from './step-arguments.ts';
import { type StepLink, StepRunner } from './step-runner.ts';
import { lockedWaitMaxMs, type Wait } from './step-scheduler.ts';
import type { StepContext, StepOptions } from './step-types.ts';

/** The handler can only wait for these steps. The list is empty if the worker has lost the job or is closing. */
export type Suspension = { readonly keys: string[] };

const describeKey = (key: string): string => key.slice(0, key.lastIndexOf('/'));

/** Checks the `step`, `sleep` and `receive` calls of one run of a handler, and ends that run. */
export class HandlerSteps {
  readonly replay: ReplayFilter;
  readonly #link: StepLink;
  readonly #runner: StepRunner;
  readonly #waits = new Map<string, Wait & { readonly outcomesBefore: number }>();
  readonly #receives: ReceiveTracker;

  constructor(link: StepLink) {
    this.#link = link;
    this.#runner = new StepRunner(link);
    this.#receives = new ReceiveTracker(link.turns);
    this.replay = new ReplayFilter(link, () => ({
      callCount: this.#waits.size,
      hasRunStep: this.#runner.hasRunStep,
    }));
    link.turns.expect([...link.history.values()].flatMap(({ order }) => order || []));
  }

  get usesMessages(): boolean {
    return this.#receives.isUsed;
  }

  step(
    name: string,
    run: (context: StepContext) => unknown,
    options?: StepOptions,
  ): Promise<unknown> {
    return this.#begin({ kind: 'step', name, index: 0 }, (_, wait) => {
      const stored = this.#link.history.get(wait.key);
      const rules =
        stored && hasEnded(stored)
          ? defaultRetryRules
          : parseStepArguments(run, options, this.#link.job.max_attempts);
      return this.#runner.runStep(name, wait, run, rules);
    });
  }

  sleep(name: string, end: number | Date): Promise<unknown> {
    return this.#begin({ kind: 'sleep', name, index: 0 }, (ref, wait) => {
      // A stored wait has its deadline, and its argument may no longer be valid.
      const delayMs = this.#link.history.has(wait.key) ? 0 : parseSleepMs(end);
      return this.#runner.runWait(ref, wait, { action: 'sleep', name, delayMs });
    });
  }

  receive(
    name: string,
    options: { readonly timeoutMs?: number | undefined } = {},
  ): Promise<unknown> {
    const index = this.#receives.count(name);
    return this.#begin({ kind: 'receive', name, index }, (ref, wait) => {
      const timeoutMs = this.#link.history.has(wait.key)
        ? undefined
        : parseReceiveTimeoutMs(options);
      return this.#runner.runWait(ref, wait, { action: 'receive', name, index, timeoutMs });
    });
  }

  #begin(ref: StepRef, run: (ref: StepRef, wait: Wait) => Promise<unknown>): Promise<unknown> {
    const { scheduler } = this.#runner;
    try {
      assertArgument(ref.kind, 'name', stepNameSchema, ref.name);
      const wait = {
        key: formatStepKey(ref),
        isAwaited: false,
        outcomesBefore: this.#link.turns.outcomeCount,
      };
      this.#checkCall(ref, wait.key);
      this.#receives.check(ref);
      this.#waits.set(wait.key, wait);
      const outcome = run(ref, wait);
      const observer = this.#receives.track(ref, outcome);
      const onAwaited = (): void => {
        observer.onAwaited();
        scheduler.markAwaited(wait);
      };
      return new ObservedPromise(outcome, { ...observer, onAwaited });
    } catch (error) {
      // Another attempt would make the same mistake.
      throw markAsFinal(error as Error);
    }
  }

  #checkCall({ kind, name }: StepRef, key: string): void {
    const { enclosingStep } = this.#link.scope;
    if (this.#runner.scheduler.isSuspended) this.#reportLateProgress();
    if (enclosingStep !== undefined) {
      throw new InvalidArgumentError(
        `${kind}: ${JSON.stringify(name)} is called inside the step ${JSON.stringify(enclosingStep)}, which later runs skip; call it from the handler`,
      );
    }
    if (this.#waits.has(key)) {
      throw new InvalidArgumentError(
        `${kind}: the name ${JSON.stringify(name)} is used twice in this job; in a loop, add the index or the item's ID to it`,
      );
    }
  }

  #reportLateProgress(): void {
    const message = `the handler of job ${this.#link.job.id} went on after the job was suspended, because it awaited other work beside a sleep or receive; put that work into a step`;
    this.#link.reportError(new Error(message));
  }

  /** Keeps the job from being suspended during another call of the handler, such as `log`. */
  track(call: Promise<unknown>): void {
    this.#runner.scheduler.track(() => call).catch(() => undefined);
  }

  /** Lets the running steps finish, and leaves the others to the next worker. */
  close(): void {
    this.#runner.scheduler.close();
  }

  /** Resolves once the handler has ended or cannot go on, and no step's function is running. */
  async awaitEnd<Result>(
    handled: Promise<HandlerOutcome<Result>>,
  ): Promise<HandlerOutcome<Result> | Suspension> {
    const { scheduler } = this.#runner;
    const outcome = await Promise.race([handled, scheduler.blocked.then(keys => ({ keys }))]);
    const { heldLock } = this.#link.scope;
    const { outcomeCount } = this.#link.turns;
    await scheduler.finish();
    if (scheduler.isSuspended && heldLock !== undefined && 'keys' in outcome) {
      const message = `the handler holds ${heldLock} while it waits for ${describeKey(outcome.keys.at(-1) ?? '')}, which can take over ${lockedWaitMaxMs} ms; a suspended job cannot hold it, so take it inside a step`;
      return outcomeFromThrow(markAsFinal(new Error(message)));
    }
    if (scheduler.isSuspended)
      handled.then(() => this.#reportLateProgress()).catch(() => undefined);
    else if ('result' in outcome) this.#reportUnawaited(outcomeCount);
    const { refusal, hasLeftStep } = this.#runner;
    if (refusal === undefined) return hasLeftStep ? { keys: [] } : outcome;
    // The cluster may refuse the report of the failure too.
    this.#link.reportError(refusal.error);
    return outcomeFromThrow(refusal.error);
  }

  /** A call that no outcome has followed has lost no race, so only an unawaited function awaits it. */
  #reportUnawaited(outcomeCount: number): void {
    const key = [...this.#waits.values()].find(
      ({ isAwaited, outcomesBefore }) => !isAwaited || outcomesBefore === outcomeCount,
    )?.key;
    if (key === undefined) return;
    const message = `the handler of job ${this.#link.job.id} returned without awaiting ${describeKey(key)}`;
    this.#link.reportError(new Error(message));
  }
}
