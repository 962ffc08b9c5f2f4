import { routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import type { Cluster } from '../../model/cluster-types.ts';
import { capitalize, formatBytes, formatCount, none, pluralize } from '../../model/format.ts';
import { getLag, isCompact } from '../../model/topology.ts';
import { Icon } from '../../ui/icon.tsx';
import { Scroller, Stat } from '../../ui/layout.tsx';
import { Badge, Meter } from '../../ui/values.tsx';

export const healthStyles = {
  GREEN: { label: 'Healthy', tone: 'good', icon: 'check' },
  YELLOW: { label: 'Degraded', tone: 'warn', icon: 'warning' },
  RED: { label: 'Unavailable', tone: 'bad', icon: 'close' },
} as const;

const diagnosticsIntervalMs = 5000;
/** In a large cluster, each check makes every server open several links. */
const largeDiagnosticsIntervalMs = 60_000;

type Props = { readonly cluster: Cluster };

/** Capitalizes a message, unless it starts with the name of a server. */
const toSentence = (text: string, { members }: Cluster): string =>
  members.some(({ id }) => text.startsWith(id)) ? text : capitalize(text);

export function HealthSummary({ cluster }: Props) {
  const { label, tone, icon } = healthStyles[cluster.health];
  return (
    <section class={`panel health ${tone}`} aria-label="Health">
      <div class="health-summary" role="status">
        <span class="health-icon">
          <Icon name={icon} />
        </span>
        <h2>{label}</h2>
        <p>{toSentence(cluster.reason, cluster)}</p>
      </div>
      <Findings cluster={cluster} />
    </section>
  );
}

function Findings({ cluster }: Props) {
  const { data } = useResource(routeRequest('GET /v1/diagnostics', {}), {
    version: cluster.health,
    intervalMs:
      isCompact(cluster.members.length) && cluster.health === 'GREEN'
        ? largeDiagnosticsIntervalMs
        : diagnosticsIntervalMs,
  });
  const findings = data?.findings ?? [];
  // During an outage the list keeps its height as findings come and go, so the page does not jump.
  if (cluster.health !== 'RED' && findings.length + cluster.changes.length === 0) return null;
  return (
    <Scroller label="Causes and remedies" class="findings">
      <ul>
        {findings.map(({ severity, cause, remedy }) => (
          <li key={cause}>
            <Badge tone={severity === 'error' ? 'bad' : 'warn'}>{severity}</Badge>
            <p>
              <strong>{toSentence(cause, cluster)}.</strong> {remedy}
            </p>
          </li>
        ))}
        {cluster.changes.map(change => (
          <li key={change}>
            <Badge tone="accent">change</Badge>
            <p>{toSentence(change, cluster)}</p>
          </li>
        ))}
      </ul>
    </Scroller>
  );
}

function describeTolerance({ health, survives }: Cluster): string {
  if (health === 'RED') return 'Writes are unavailable';
  return survives === 0 ? 'Tolerates no failure' : `Tolerates ${pluralize(survives, 'failure')}`;
}

export function ClusterStats({ cluster }: Props) {
  const { members, leader } = cluster;
  const reachable = members.filter(member => member.reachable);
  const lagMax = Math.max(0, ...reachable.map(member => getLag(member, cluster) ?? 0));
  const reporter = reachable.find(({ id }) => id === leader) ?? reachable[0];
  const { memory_used_bytes: usedBytes, memory_quota_bytes: quotaBytes } = reporter ?? {};
  const quotaNote = quotaBytes ? `of ${formatBytes(quotaBytes)}` : 'used';
  return (
    <dl class="stats">
      <Stat label="Leader" note={`Term ${formatCount(cluster.term)}`}>
        {leader ?? 'None'}
      </Stat>
      <Stat label="Servers up" note={describeTolerance(cluster)}>
        {reachable.length} of {members.length}
      </Stat>
      <Stat label="Commit index" note={`Largest lag: ${pluralize(lagMax, 'entry', 'entries')}`}>
        {formatCount(cluster.commit_index)}
      </Stat>
      <Stat label="Memory quota" note={`${formatBytes(usedBytes)} ${quotaNote}`}>
        {quotaBytes ? <Meter fraction={(usedBytes ?? 0) / quotaBytes} /> : none}
      </Stat>
    </dl>
  );
}
