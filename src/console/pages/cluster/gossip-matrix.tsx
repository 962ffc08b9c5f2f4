import type { Cluster, Member } from '../../model/cluster-types.ts';
import { formatDuration, none } from '../../model/format.ts';
import { getStaleAgeMs } from '../../model/topology.ts';
import { Icon } from '../../ui/icon.tsx';
import { Scroller } from '../../ui/layout.tsx';

/** Shows, for each pair of servers, how old one's information about the other is. */
export function GossipMatrix({ cluster }: { readonly cluster: Cluster }) {
  const { members } = cluster;
  const staleMs = getStaleAgeMs(cluster);
  const hasUnusedLinks = members.some(({ gossip }) => gossip?.some(({ probed }) => !probed));
  return (
    <div class="matrix-frame">
      <Scroller label="Gossip matrix">
        <table class="matrix" aria-label="Gossip ages">
          <thead>
            <tr>
              <td />
              {members.map(({ id }) => (
                <th key={id} scope="col">
                  <span class="muted">of</span> {id}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {members.map(observer => (
              <tr key={observer.id}>
                <th scope="row">
                  <span class="muted">at</span> {observer.id}
                </th>
                {observer.gossip === null ? (
                  <td colSpan={members.length} class="unknown">
                    {observer.reachable ? 'Not reported by this version' : 'No response'}
                  </td>
                ) : (
                  members.map(({ id }) => (
                    <AgeCell key={id} observer={observer} staleMs={staleMs} subject={id} />
                  ))
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroller>
      <ul class="legend">
        <li>
          <span class="swatch good" /> Direct
        </li>
        {hasUnusedLinks && (
          <li>
            <span class="swatch neutral" /> Link not in use
          </li>
        )}
        <li>
          <span class="swatch warn" /> Relayed by a peer
        </li>
        <li>
          <span class="swatch bad" /> Older than {formatDuration(cluster.gossip_timeout_ms)}
        </li>
      </ul>
    </div>
  );
}

function AgeCell(props: {
  readonly observer: Member;
  readonly subject: string;
  readonly staleMs: number;
}) {
  const { observer, subject, staleMs } = props;
  if (observer.id === subject) return <td class="self" aria-label="itself" />;
  const fact = observer.gossip?.find(({ server }) => server === subject);
  if (fact === undefined) return <td class="unknown">{none}</td>;
  const indirectStyle = fact.probed ? ['warn', 'relayed'] : ['neutral', 'indirect'];
  const liveStyle = fact.direct ? ['good', 'direct'] : indirectStyle;
  const [tone, label] = fact.age_ms > staleMs ? ['bad', 'stale'] : liveStyle;
  const roundTrip = label === 'direct' ? fact.round_trip_ms : null;
  return (
    <td
      class={tone}
      title={roundTrip === null ? undefined : `Round trip: ${formatDuration(roundTrip)}`}
    >
      <strong>{formatDuration(fact.age_ms)}</strong>
      <small>
        {label === 'relayed' && <Icon name="relay" />} {label}
      </small>
      <span class="age-bar" style={{ '--age': `${100 * Math.min(1, fact.age_ms / staleMs)}%` }} />
    </td>
  );
}
