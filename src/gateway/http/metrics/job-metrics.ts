import { Counter, Gauge, type Registry } from '@prometheus-io/client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import type { Steps } from '../../../common/steps.ts';
import { jobDurationBoundsMs } from '../../../common/types.ts';
import { RemoteHistogram } from './metric-types.ts';

/** The histogram's bucket bounds, converted to seconds as Prometheus expects. */
const bucketBoundsSeconds = jobDurationBoundsMs.map(ms => ms / 1000);

type QueueActivity = ClusterView['queues'][number];

/**
 * Queue gauges from the replicated state, and job counters since the reporting server started. Each
 * server has its own counter series, because Prometheus would take a step from one server's count to
 * another's for new jobs.
 */
export class JobMetrics {
  readonly #queueDepth: Gauge<string>;
  readonly #oldestReadyAge: Gauge<string>;
  readonly #eventCounter: Counter<string>;
  readonly #waitingWorkersGauge: Gauge<string>;
  readonly #staleTokenCounter: Counter<string>;
  readonly #omittedQueuesGauge: Gauge<string>;
  readonly #durationHistograms: Readonly<Record<'toStart' | 'toDone', RemoteHistogram>>;

  constructor(registry: Registry) {
    const gauge = (name: string, help: string, labelNames: string[] = []): Gauge<string> =>
      new Gauge({ name: `gossip_raft_${name}`, help, labelNames, registers: [registry] });
    const counter = (name: string, help: string, labelNames: string[] = []): Counter<string> =>
      new Counter({ name: `gossip_raft_${name}`, help, labelNames, registers: [registry] });
    const histogram = (name: string, help: string): RemoteHistogram =>
      new RemoteHistogram(
        registry,
        { name: `gossip_raft_${name}`, help, labelNames: ['queue', 'server'] },
        bucketBoundsSeconds,
      );
    this.#omittedQueuesGauge = gauge(
      'queues_omitted',
      'Queues missing from the per-queue metrics because there are too many',
    );
    this.#queueDepth = gauge('queue_jobs', 'Jobs in each state', ['queue', 'state']);
    this.#oldestReadyAge = gauge(
      'queue_oldest_ready_seconds',
      'Time the oldest ready job has been waiting to be claimed',
      ['queue'],
    );
    this.#eventCounter = counter(
      'queue_events_total',
      'Jobs added and job state transitions since the server started',
      ['queue', 'event', 'server'],
    );
    this.#waitingWorkersGauge = gauge('queue_waiting_workers', 'Claim requests waiting for jobs', [
      'queue',
    ]);
    this.#staleTokenCounter = counter(
      'job_stale_tokens_total',
      'Worker requests rejected for a stale token',
      ['server'],
    );
    this.#durationHistograms = {
      toStart: histogram('job_start_seconds', 'Time from adding a job to its first claim'),
      toDone: histogram('job_done_seconds', 'Time from claiming a job to its completion'),
    };
  }

  *observe({
    queues,
    staleJobTokens,
    omittedQueues = 0,
    queuesServer: server,
  }: ClusterView): Steps<void> {
    this.#omittedQueuesGauge.set(omittedQueues);
    // Reset to drop the series of removed queues and the values from a previous leader.
    const durations = Object.values(this.#durationHistograms);
    for (const gauge of [
      this.#queueDepth,
      this.#oldestReadyAge,
      this.#eventCounter,
      this.#staleTokenCounter,
      this.#waitingWorkersGauge,
      ...durations,
    ]) {
      gauge.reset();
    }
    if (server === undefined) return;
    this.#staleTokenCounter.inc({ server }, staleJobTokens);
    for (const activity of queues) {
      this.#observeQueue(server, activity);
      yield;
    }
  }

  #observeQueue(
    server: string,
    { queue, depths, marks, waitingWorkers, ...activity }: QueueActivity,
  ): void {
    for (const [state, count] of Object.entries(depths))
      this.#queueDepth.set({ queue, state }, count);
    for (const [event, count] of Object.entries(marks))
      this.#eventCounter.inc({ queue, event, server }, count);
    this.#waitingWorkersGauge.set({ queue }, waitingWorkers);
    this.#oldestReadyAge.set({ queue }, activity.oldestReadyAgeMs / 1000);
    for (const kind of ['toStart', 'toDone'] as const) {
      const durations = activity[kind];
      if (durations === null) continue;
      this.#durationHistograms[kind].add(
        { queue, server },
        durations.counts,
        durations.sumMs / 1000,
      );
    }
  }
}
