import { Counter, Gauge, type Registry } from 'prom-client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import { jobDurationBoundsMs } from '../../../common/types.ts';
import { RemoteHistogram } from './metric-types.ts';

/** As Prometheus wants them. */
const boundsSeconds = jobDurationBoundsMs.map(ms => ms / 1000);

type Activity = ClusterView['queues'][number];

/** Queue gauges from the replicated state, and job counters since the reporting server started. */
export class JobMetrics {
  readonly #depth: Gauge;
  readonly #oldest: Gauge;
  readonly #marks: Counter;
  readonly #waiting: Gauge;
  readonly #stale: Counter;
  readonly #omitted: Gauge;
  readonly #durations: Readonly<Record<'toStart' | 'toDone', RemoteHistogram>>;

  constructor(registry: Registry) {
    const gauge = (name: string, help: string, labelNames: string[] = []): Gauge =>
      new Gauge({ name: `gossip_raft_${name}`, help, labelNames, registers: [registry] });
    const counter = (name: string, help: string, labelNames: string[] = []): Counter =>
      new Counter({ name: `gossip_raft_${name}`, help, labelNames, registers: [registry] });
    const histogram = (name: string, help: string): RemoteHistogram =>
      new RemoteHistogram(registry, `gossip_raft_${name}`, help, boundsSeconds);
    this.#omitted = gauge('queues_omitted', 'Queues without series because of the reporting limit');
    this.#depth = gauge('queue_jobs', 'Jobs in each state', ['queue', 'state']);
    this.#oldest = gauge(
      'queue_oldest_ready_seconds',
      'How long the oldest job that is ready has been so',
      ['queue'],
    );
    this.#marks = counter(
      'queue_events_total',
      'Jobs that were added, and that came into each state, since the leader was started',
      ['queue', 'event'],
    );
    this.#waiting = gauge('queue_waiting_workers', 'Requests that wait for jobs', ['queue']);
    this.#stale = counter('job_stale_tokens_total', 'Words of workers that had lost their jobs');
    this.#durations = {
      toStart: histogram('job_start_seconds', 'From adding a job to its first worker'),
      toDone: histogram('job_done_seconds', 'From a worker to its result'),
    };
  }

  observe({ queues, staleJobTokens, omittedQueues = 0 }: ClusterView): void {
    this.#omitted.set(omittedQueues);
    this.#stale.reset();
    this.#stale.inc(staleJobTokens);
    // A queue that is gone, or was seen by another leader, must not stay as it was.
    const durations = Object.values(this.#durations);
    for (const gauge of [this.#depth, this.#oldest, this.#marks, this.#waiting, ...durations]) {
      gauge.reset();
    }
    for (const activity of queues) this.#observeQueue(activity);
  }

  #observeQueue({ queue, depths, marks, waitingWorkers, ...activity }: Activity): void {
    for (const [state, count] of Object.entries(depths)) this.#depth.set({ queue, state }, count);
    for (const [event, count] of Object.entries(marks)) this.#marks.inc({ queue, event }, count);
    this.#waiting.set({ queue }, waitingWorkers);
    this.#oldest.set({ queue }, activity.oldestReadyAgeMs / 1000);
    for (const kind of ['toStart', 'toDone'] as const) {
      const durations = activity[kind];
      if (durations === null) continue;
      this.#durations[kind].add({ queue }, durations.counts, durations.sumMs / 1000);
    }
  }
}
