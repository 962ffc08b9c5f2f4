import type { StepBody, StepOutcomeBody } from '../../../api/jobs/steps.ts';
import { nextTurn, system } from '../../../common/platform/system.ts';
import {
  formatStepKey,
  hasEnded,
  type StepRef,
  stepsMax,
} from '../../../machines/jobs/steps/step.ts';
import { markAsFinal } from '../worker/handler-outcome.ts';
import { type CallLink, callStep, type StepFunction } from './step-call.ts';
import type { Report, StepChannel } from './step-channel.ts';
import { type StepRules, toEndReport, toStepError } from './step-errors.ts';
import { StepScheduler, type Wait } from './step-scheduler.ts';
import type { TurnQueue } from './turn-queue.ts';

/** What the steps of a job need from its attempt. */
export type StepLink = CallLink & {
  readonly channel: StepChannel;
  readonly turns: TurnQueue;
  /** The steps of earlier runs, by key. */
  readonly history: ReadonlyMap<string, StepBody>;
  readonly signal: AbortSignal;
};

/** A step's result or error, if the worker knows it without a read. */
type Value = Pick<StepBody, 'result' | 'error'>;
type Status = Pick<StepOutcomeBody, 'state' | 'order'> & {
  readonly value?: Value | undefined;
  readonly stack?: string | undefined;
};

/** How often a `receive` asks for its message while other steps keep the job claimed. */
const receivePollMs = 1000;
/**
 * A step waits in the worker until its backoffs add up to this. A suspension would skip the `finally`
 * of whatever surrounds the step, such as a concurrency limiter.
 */
const keptBackoffMaxMs = 10_000;
const limitMessage = `the job can have no further step: it has ${stepsMax}, or its results and received messages have 16 MiB; continue in a new job`;

const hasValue = ({ kind }: StepRef, { state }: Status): boolean =>
  state === 'failed' || (kind === 'receive' && state === 'done');

/** Runs the steps of one run of a handler, or returns their stored outcomes. */
export class StepRunner {
  readonly scheduler: StepScheduler;
  /** Whether this run has called a step's function. */
  hasRunStep = false;
  /** Whether a step was left to the next worker, because this one is closing. */
  hasLeftStep = false;
  /** Set if the cluster has refused a request, which fails the attempt but no step. */
  refusal: { readonly error: unknown } | undefined;
  readonly #link: StepLink;
  #hasGivenUp = false;
  readonly #startedAtMs = system.now();

  constructor(link: StepLink) {
    this.#link = link;
    this.scheduler = new StepScheduler(link.turns, link.scope);
    link.channel.prepare = group => this.#gatherReports(group);
    if (link.signal.aborted) this.scheduler.stop();
    else link.signal.addEventListener('abort', () => this.scheduler.stop());
  }

  runStep(name: string, wait: Wait, run: StepFunction, rules: StepRules): Promise<unknown> {
    return this.#resolve({ kind: 'step', name, index: 0 }, async () => {
      for (let backoffMs = 0; !this.scheduler.isClosing;) {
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
        const dueInMs = status.due_in_ms ?? 0;
        backoffMs += dueInMs;
        const isPostponed = status.attempt < started.attempt;
        const keepsWorker =
          !isPostponed && backoffMs <= keptBackoffMaxMs && this.#hasTimeFor(dueInMs);
        await this.scheduler.pause(wait, { dueInMs, keepsWorker });
      }
      this.hasLeftStep = true;
      return await this.scheduler.abandon();
    });
  }

  /** A new run has the job's whole `timeoutMs`, so a backoff must leave the next attempt most of it. */
  #hasTimeFor(delayMs: number): boolean {
    const { timeout_ms: timeoutMs } = this.#link.job;
    return timeoutMs === null || system.now() - this.#startedAtMs + delayMs < timeoutMs / 2;
  }

  runWait(ref: StepRef, wait: Wait, report: Report): Promise<unknown> {
    return this.#resolve(ref, async () => {
      const pollMs = ref.kind === 'receive' ? receivePollMs : Number.POSITIVE_INFINITY;
      for (;;) {
        const status = await this.#report(report);
        if (status.state !== 'waiting')
          return hasValue(ref, status) ? status : { ...status, value: {} };
        await this.scheduler.pause(wait, {
          dueInMs: status.due_in_ms ?? Number.POSITIVE_INFINITY,
          pollMs,
        });
      }
    });
  }

  /** The cluster orders the outcomes of one group by the log, so all that compete must be in it. */
  async #gatherReports(group: readonly Report[]): Promise<void> {
    await nextTurn();
    await this.#link.turns.drained;
    if (group.every(({ action }) => action === 'start')) return;
    this.scheduler.pollWaits();
    await nextTurn();
  }

  /** Returns a step's outcome, which `advance` obtains unless an earlier run has seen it. */
  #resolve(
    ref: StepRef,
    advance: (stored: StepBody | undefined) => Promise<Status>,
  ): Promise<unknown> {
    const { scheduler } = this;
    const { channel, history, turns } = this.#link;
    const key = formatStepKey(ref);
    return scheduler.track(async () => {
      if (scheduler.isStopped) return await this.#giveUp(undefined);
      const stored = history.get(key);
      const status: Status = stored?.order ? stored : await advance(stored);
      const known: Value | undefined = stored && hasEnded(stored) ? stored : status.value;
      const load = async (): Promise<Value | undefined> => known ?? (await channel.read(key));
      const value = await this.#request(turns.addOutcome(status.order, load));
      if (value === undefined) return await this.#giveUp(undefined);
      // The outcome that precedes this one may never reach the handler.
      if (this.#hasGivenUp) return await scheduler.abandon();
      if (status.state === 'failed') throw toStepError(ref.name, value.error, status.stack);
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
    this.hasRunStep = true;
    const { outcome, hasCommitted } = await callStep(this.#link, run, {
      name,
      attempt,
      timeoutMs: rules.timeoutMs,
    });
    // The error of an aborted function is not the step's own. A result is still worth recording.
    if (signal.aborted && !('result' in outcome)) return await this.scheduler.abandon();
    const report = toEndReport(name, outcome, rules, { attempt, token: job.token });
    const status = await this.#report(report);
    if (report.action === 'complete' && status.state === 'done' && !hasCommitted) {
      // Later runs get a number for a `JSON.rawJSON`, so this one must too.
      const { result } = report;
      return { ...status, value: { result: result && JSON.parse(JSON.stringify(result)) } };
    }
    return 'error' in outcome ? { ...status, stack: outcome.error.stack } : status;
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
    this.#hasGivenUp = true;
    this.scheduler.stop();
    return this.scheduler.abandon();
  }
}
