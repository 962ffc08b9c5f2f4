import type { StepBody, StepOutcomeBody, StepRequest } from '../../../api/jobs/steps.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { stepsPerPageMax } from '../../../machines/jobs/steps/step.ts';
import type { DeliveredJob, JobBackend } from '../backend/backend.ts';
import type { SettleBatcher } from '../worker/settle-batcher.ts';

/** Repeats a call through an outage or while storage is full. */
export type Persist = <Value>(call: () => Promise<Value>) => Promise<Value>;

type WithoutClaim<Request> = Request extends unknown ? Omit<Request, 'id' | 'token'> : never;
export type Report = WithoutClaim<StepRequest>;

type Group = {
  readonly requests: StepRequest[];
  /** Resolves when all requests are answered. */
  readonly answered: Promise<ReadonlyMap<StepRequest, Promise<StepOutcomeBody>>>;
};

const fullMessage =
  'the memory quota allows no new step, so the job waits; remove finished jobs or raise the quota';

/** Reads and reports the steps of one claimed job. */
export class StepChannel {
  /** Runs before a group of reports is sent. Further reports join the group until it resolves. */
  prepare: (group: readonly Report[]) => Promise<void> = () => Promise.resolve();
  readonly #backend: JobBackend;
  readonly #batcher: SettleBatcher;
  readonly #job: DeliveredJob;
  readonly #persist: Persist;
  /** The reports that go out next. */
  #group: Group | undefined;
  #lastAnswered: Promise<unknown> = Promise.resolve();

  constructor(
    { backend, batcher }: { readonly backend: JobBackend; readonly batcher: SettleBatcher },
    job: DeliveredJob,
    persist: Persist,
  ) {
    this.#backend = backend;
    this.#batcher = batcher;
    this.#job = job;
    this.#persist = persist;
  }

  async readLog(): Promise<readonly string[]> {
    const { lines } = await this.#persist(() => this.#backend.admin.readLog(this.#job.id));
    return lines.map(({ text }) => text);
  }

  /** Returns the steps of earlier runs by key. */
  async readHistory(): Promise<ReadonlyMap<string, StepBody>> {
    const history = new Map<string, StepBody>();
    for (let start: string | null | undefined; start !== null;) {
      const { steps, next } = await this.#list(start, stepsPerPageMax);
      for (const step of steps) history.set(step.key, step);
      start = next;
    }
    return history;
  }

  async read(key: string): Promise<StepBody | undefined> {
    return (await this.#list(key, 1)).steps.find(step => step.key === key);
  }

  #list(start: string | undefined, limit: number): ReturnType<JobBackend['admin']['listSteps']> {
    return this.#persist(() => this.#backend.admin.listSteps(this.#job.id, start, limit));
  }

  /** Sends a report, and repeats it until the cluster has room for the step. */
  report(report: Report): Promise<StepOutcomeBody> {
    const request = { ...report, id: this.#job.id, token: this.#job.token };
    return this.#persist(async () => {
      const outcome = await this.#sendInGroup(request);
      if (outcome.outcome === 'full') throw new ClusterError('quotaExceeded', fullMessage);
      return outcome;
    });
  }

  /**
   * A job has one group of reports in flight, and gets their outcomes together. The handler thus
   * never learns an outcome before one with a lower `order`.
   */
  async #sendInGroup(request: StepRequest): Promise<StepOutcomeBody> {
    if (this.#group === undefined) {
      const requests: StepRequest[] = [];
      this.#group = { requests, answered: this.#lastAnswered.then(() => this.#send(requests)) };
      this.#lastAnswered = this.#group.answered;
    }
    const { requests, answered } = this.#group;
    requests.push(request);
    return await ((await answered).get(request) as Promise<StepOutcomeBody>);
  }

  async #send(requests: readonly StepRequest[]): Group['answered'] {
    await this.prepare(requests);
    this.#group = undefined;
    // Large results can split the group. They are the latest events, so they go last.
    const sorted = requests.toSorted((a, b) => Number('result' in a) - Number('result' in b));
    // A report whose response was lost may have got its order, so no later group may overtake it.
    const submit = (request: StepRequest) =>
      this.#persist(() => this.#batcher.steps.submit(request));
    const outcomes = new Map(sorted.map(request => [request, submit(request)]));
    await Promise.allSettled(outcomes.values());
    return outcomes;
  }
}
