import { routeRequest } from '../../../api/calls/route-request.ts';
import type { ClusterHistory } from '../../api/use-cluster.ts';
import { type Resource, useResource } from '../../api/use-resource.ts';
import { formatDuration, formatRate } from '../../model/format.ts';
import type { Sample } from '../../model/samples.ts';
import { isCompact } from '../../model/topology.ts';
import { hasFaults } from '../../state/environment.ts';
import { useAccess } from '../../state/session.ts';
import { Chart } from '../../ui/chart.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Forbidden, Loaded } from '../../ui/states.tsx';
import { FaultBar } from './faults.tsx';
import { GossipMatrix } from './gossip-matrix.tsx';
import { GossipSummary } from './gossip-summary.tsx';
import { ClusterStats, HealthSummary } from './health.tsx';
import { LeaderTimeline } from './leader-timeline.tsx';
import { ReplicationTree } from './replication-tree.tsx';
import { ServerTable } from './server-table.tsx';

const throughputSeries = [
  { label: 'Writes', getValue: (sample: Sample) => sample.writesPerSecond },
  { label: 'Reads', getValue: (sample: Sample) => sample.readsPerSecond },
];
const latencySeries = [
  { label: 'Commit p50', getValue: (sample: Sample) => sample.commitMedianMs },
  { label: 'Commit p99', getValue: (sample: Sample) => sample.commitP99Ms },
  { label: 'Sync p99', getValue: (sample: Sample) => sample.diskSyncP99Ms },
];

export function ClusterPage({ history }: { readonly history: Resource<ClusterHistory> }) {
  if (!useAccess().can('cluster:monitor')) return <Forbidden permission="cluster:monitor" />;
  return <Loaded resource={history}>{data => <Overview {...data} />}</Loaded>;
}

function Overview({ cluster, samples }: ClusterHistory) {
  const faults = useResource(hasFaults ? routeRequest('GET /v1/dev/faults', {}) : undefined, {
    intervalMs: 1000,
  }).data;
  return (
    <>
      <HealthSummary cluster={cluster} />
      <div class="columns wide-first">
        <Panel title="Replication" note="Each follower chooses a source and pulls from it.">
          <ReplicationTree
            cluster={cluster}
            faults={faults}
            isBusy={!!samples.at(-1)?.writesPerSecond}
          />
          {faults !== undefined && <FaultBar faults={faults} />}
        </Panel>
        <Panel title="Gossip" note="The age of each server's latest fact about each peer.">
          {isCompact(cluster.members.length) ? (
            <GossipSummary cluster={cluster} />
          ) : (
            <GossipMatrix cluster={cluster} />
          )}
        </Panel>
      </div>
      <ClusterStats cluster={cluster} />
      <div class="columns thirds">
        <Panel title="Throughput" note="Operations per second">
          <Chart
            label="Writes and reads per second"
            points={samples}
            series={throughputSeries}
            format={formatRate}
          />
        </Panel>
        <Panel title="Latency" note="Time to commit an entry, and to sync it to disk">
          <Chart
            label="Commit and disk sync latency"
            points={samples}
            series={latencySeries}
            format={formatDuration}
          />
        </Panel>
        <Panel title="Leaders" note="The leader of each term, and the cluster's health">
          <LeaderTimeline cluster={cluster} samples={samples} />
        </Panel>
      </div>
      <Panel title="Servers">
        <ServerTable cluster={cluster} />
      </Panel>
    </>
  );
}
