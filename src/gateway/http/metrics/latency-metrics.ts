import { Counter, type Registry } from '@prometheus-io/client';
import type { MemberView } from '../../../client/cluster/member-view.ts';
import { latencyBoundsMs } from '../../../common/types.ts';
import { RemoteHistogram } from './metric-types.ts';

const boundsSeconds = latencyBoundsMs.map(ms => ms / 1000);
const serverStages = ['diskSync', 'commit', 'apply'] as const;

/** Prometheus metrics for the write path, by server. */
export class LatencyMetrics {
  readonly #histograms: Readonly<
    Record<(typeof serverStages)[number] | 'replication', RemoteHistogram>
  >;
  readonly #writeCounter: Counter<string>;

  constructor(registry: Registry) {
    const histogram = (name: string, help: string, labelNames = ['server']): RemoteHistogram =>
      new RemoteHistogram(
        registry,
        { name: `gossip_raft_server_${name}_seconds`, help, labelNames },
        boundsSeconds,
      );
    this.#histograms = {
      diskSync: histogram('disk_sync', 'Time to write and sync one group of log entries'),
      replication: histogram(
        'replication',
        "Time from the leader's append until it knows that the follower has the batch on disk",
        ['server', 'follower'],
      ),
      commit: histogram('commit', "Time from the leader's append until the batch is committed"),
      apply: histogram('apply', 'Time to apply one log entry, which may hold many writes'),
    };
    this.#writeCounter = new Counter({
      name: 'gossip_raft_server_writes_total',
      help: 'Transactions applied since the server started',
      labelNames: ['server'],
      registers: [registry],
    });
  }

  observe(members: readonly MemberView[]): void {
    for (const metric of [...Object.values(this.#histograms), this.#writeCounter]) metric.reset();
    for (const { id: server, telemetry } of members) {
      if (telemetry === undefined) continue;
      this.#writeCounter.inc({ server }, telemetry.writes);
      for (const stage of serverStages) {
        const durations = telemetry[stage];
        if (durations === null) continue;
        this.#histograms[stage].add({ server }, durations.counts, durations.sumMs / 1000);
      }
      for (const [follower, { counts, sumMs }] of Object.entries(telemetry.replication)) {
        this.#histograms.replication.add({ server, follower }, counts, sumMs / 1000);
      }
    }
  }
}
