import { AsyncLocalStorage } from 'node:async_hooks';
import { createHash } from 'node:crypto';
import type { StepBody, StepOutcomeBody } from '../../../api/jobs/steps.ts';
import {
  formatStepKey,
  hasEnded,
  type StepRef,
  stepsMax,
} from '../../../machines/jobs/steps/step.ts';
import type { DeliveredJob } from '../backend/backend.ts';
import {
  fillVoidElements,
  type HandlerOutcome,
  markAsFinal,
  outcomeFromResult,
  outcomeFromThrow,
} from '../worker/handler-outcome.ts';
import type { TransactionalCompletion } from '../worker/transactional-completion.ts';
import type { Report, StepChannel } from './step-channel.ts';
import { type StepRules, toEndReport, toStepError } from './step-errors.ts';
import { StepScheduler, type Wait } from './step-scheduler.ts';
import type { StepContext } from './step-types.ts';

/** What the steps of a job need from its attempt. */
export type StepLink = {
  readonly job: DeliveredJob;
  readonly channel: StepChannel;
  readonly signal: AbortSignal;
  /** Returns the signal, for a function that will react to it. */
  useSignal(): AbortSignal;
  createCompletion(step: string): TransactionalCompletion;
  reportError(error: unknown): void;
};

type StepFunction = (context: StepContext) => unknown;
/** A step's result or error, if the worker knows it without a read. */
type Value = Pick<StepBody, 'result' | 'error'> & { readonly stack?: string | undefined };
type Status = Pick<StepOutcomeBody, 'state' | 'order'> & { readonly value?: Value | undefined };

/** How often a `receive` asks for its message while other steps keep the job claimed. */
const receivePollMs = 1000;
const limitMessage = `the job can have no further step: it has ${stepsMax}, or its results and received messages have 16 MiB; continue in a new job`;

/** The step whose function is running in the current asynchronous context. */
const runningStep = new AsyncLocalStorage<{ readonly runner: StepRunner; readonly name: string }>();

/** Runs the steps of one run of a handler, or returns their stored outcomes. */
export class StepRunner {
  readonly scheduler = new StepScheduler();
  /** Set if the cluster has refused a request, which fails the attempt but no step. */
  refusal: { readonly error: unknown } | undefined;
  readonly #link: StepLink;
  #history: Promise<ReadonlyMap<string, StepBody>> | undefined;

  constructor(link: StepLink) {
    this.#link = link;
    if (link.signal.aborted) this.scheduler.stop();
    else link.signal.addEventListener('abort', () => this.scheduler.stop());
  }

  /** The name of this job's step from whose function the caller was called. */
  get enclosingStep(): string | undefined {
    const running = runningStep.getStore();
    return running?.runner === this ? running.name : undefined;
  }

  runStep(name: string, wait: Wait, run: StepFunction, rules: StepRules): Promise<unknown> {
    return this.#resolve({ kind: 'step', name, index: 0 }, async () => {
      for (;;) {
        const started = await this.#report({
          action: 'start',
          name,
          maxAttempts: rules.maxAttempts,
        });
        const status =
          started.state === 'running'
            ? await this.#attempt(name, run, rules, started.attempt)
            : started;
        if (status.state !== 'waiting') return status;
        if (status.due_in_ms) await this.scheduler.pause(wait, status.due_in_ms);
        else if (this.scheduler.isStopped) await this.scheduler.abandon();
      }
    });
  }

  runWait(ref: StepRef, wait: Wait, report: Report): Promise<unknown> {
    return this.#resolve(ref, async stored => {
      // A message that has arrived is reported first, so that it wins against a timer that is due too.
      if (stored?.state === 'waiting') await Promise.resolve();
      const pollMs = ref.kind === 'receive' ? receivePollMs : Number.POSITIVE_INFINITY;
      for (;;) {
        const status = await this.#report(report);
        const hasMessage = ref.kind === 'receive' && status.state === 'done';
        if (status.state !== 'waiting') return hasMessage ? status : { ...status, value: {} };
        await this.scheduler.pause(wait, Math.min(pollMs, status.due_in_ms ?? pollMs));
      }
    });
  }

  /** Returns a step's outcome, which `advance` obtains unless an earlier run has seen it. */
  #resolve(
    ref: StepRef,
    advance: (stored: StepBody | undefined) => Promise<Status>,
  ): Promise<unknown> {
    const { scheduler } = this;
    const { channel } = this.#link;
    const key = formatStepKey(ref);
    return scheduler.track(async () => {
      if (scheduler.isStopped) return await scheduler.abandon();
      this.#history ??= channel.readHistory();
      const stored = (await this.#request(this.#history)).get(key);
      const status: Status = stored?.order ? stored : await advance(stored);
      let value: Value | undefined = stored && hasEnded(stored) ? stored : status.value;
      let readFailure: { readonly error: unknown } | undefined;
      await scheduler.awaitTurn(status.order, async () => {
        value ??= await channel.read(key).catch(error => {
          readFailure = { error };
          return undefined;
        });
      });
      if (value === undefined) return await this.#giveUp(readFailure);
      if (status.state === 'failed') throw toStepError(ref.name, value.error, value.stack);
      return value.result;
    });
  }

  async #attempt(
    name: string,
    run: StepFunction,
    rules: StepRules,
    attempt: number,
  ): Promise<StepOutcomeBody & Status> {
    const { job, signal } = this.#link;
    const { outcome, hasCommitted } = await this.#call(name, run, attempt);
    // The error of an aborted function is not the step's own. A result is still worth recording.
    if (signal.aborted && !('result' in outcome)) return await this.scheduler.abandon();
    const report = toEndReport(name, outcome, rules, { attempt, token: job.token });
    const status = await this.#report(report);
    if (report.action === 'complete' && !hasCommitted) return { ...status, value: report };
    if (report.action !== 'fail' || status.state !== 'failed' || !('error' in outcome))
      return status;
    return { ...status, value: { error: report.error, stack: outcome.error.stack } };
  }

  /** `hasCommitted` is true if a transaction may have stored another result. */
  async #call(
    name: string,
    run: StepFunction,
    attempt: number,
  ): Promise<{ readonly outcome: HandlerOutcome<unknown>; readonly hasCommitted: boolean }> {
    const link = this.#link;
    let completion: TransactionalCompletion | undefined;
    const context: StepContext = {
      attempt,
      get idempotencyKey() {
        // An ID can be used again after its job is removed, and by other clusters.
        const identity = JSON.stringify([link.job.queue, link.job.id, link.job.added_at, name]);
        return createHash('sha256').update(identity).digest('hex').slice(0, 32);
      },
      get signal() {
        return link.useSignal();
      },
      commit: (...args) => {
        completion ??= link.createCompletion(name);
        return completion.createFunction(link.reportError)(...args);
      },
    };
    let outcome: HandlerOutcome<unknown>;
    try {
      const result = await runningStep.run({ runner: this, name }, run, context);
      // The report must not overtake a transaction that the function did not await.
      for (const call of completion?.pendingCalls ?? []) await call;
      outcome = outcomeFromResult(completion?.committed ? undefined : fillVoidElements(result));
    } catch (thrownValue) {
      await Promise.allSettled(completion?.pendingCalls ?? []);
      outcome = outcomeFromThrow(thrownValue);
    }
    return { outcome, hasCommitted: completion !== undefined };
  }

  async #report(report: Report): Promise<StepOutcomeBody> {
    const status = await this.#request(this.#link.channel.report(report));
    if (status.outcome === 'limit') throw markAsFinal(new RangeError(limitMessage));
    return status.outcome === 'stale' ? await this.#giveUp(undefined) : status;
  }

  /** A failed request must not reach the handler, whose `catch` would undo its work. */
  #request<Response>(response: Promise<Response>): Promise<Response> {
    return response.catch(error => this.#giveUp({ error }));
  }

  #giveUp(refusal: StepRunner['refusal']): Promise<never> {
    this.refusal ??= refusal;
    this.scheduler.stop();
    return this.scheduler.abandon();
  }
}
