import type { Cluster, Faults, Link, Member } from '../../model/cluster-types.ts';
import { formatCount } from '../../model/format.ts';
import {
  buildForest,
  explainSource,
  getLag,
  includesLink,
  isCompact,
  listBrokenLinks,
} from '../../model/topology.ts';
import { type Curve, layOutTree, type Point } from '../../model/tree-geometry.ts';
import { Icon } from '../../ui/icon.tsx';
import { useWidth } from '../../ui/use-width.ts';
import { Badge, type Tone } from '../../ui/values.tsx';
import { LinkControl, ProcessControls } from './faults.tsx';

type Props = { readonly cluster: Cluster; readonly faults: Faults | undefined };
type Edge = Curve & { readonly link: Link; readonly kind: 'direct' | 'detour' | 'broken' };

const translate = ({ x, y }: Point): string => `translate(${x}px, ${y}px)`;

/** Draws which server pulls from which, and the links that are down. */
export function ReplicationTree({ cluster, faults, isBusy }: Props & { readonly isBusy: boolean }) {
  const [box, width] = useWidth();
  const nodes = buildForest(cluster.members, cluster.leader);
  const { corners, cardWidth, cardHeight, height, connect, bypass } = layOutTree(nodes, width);
  const getCorner = (id: string): Point => corners.get(id) ?? { x: 0, y: 0 };
  const cuts = faults?.cuts.filter(link => link.every(id => corners.has(id))) ?? [];
  const brokenLinks = [
    ...cuts,
    ...listBrokenLinks(cluster).filter(link => !includesLink(cuts, link)),
  ];
  const pulls = nodes.flatMap(({ member, parent }): Edge[] => {
    if (parent === undefined) return [];
    const link = [parent, member.id] as const;
    const kind = member.sync_reason === 'leaderUnreachable' ? 'detour' : 'direct';
    const curve = connect(getCorner(parent), getCorner(member.id));
    return [{ ...curve, link, kind: includesLink(brokenLinks, link) ? 'broken' : kind }];
  });
  const pullLinks = pulls.map(({ link }) => link);
  const bypasses = brokenLinks
    .filter(link => !includesLink(pullLinks, link))
    .map(
      (link): Edge => ({ ...bypass(getCorner(link[0]), getCorner(link[1])), link, kind: 'broken' }),
    );
  const edges = [...bypasses, ...pulls];
  return (
    <div class={isCompact(nodes.length) ? 'tree-frame compact' : 'tree-frame'}>
      <div ref={box} class={isBusy ? 'tree busy' : 'tree'} style={{ height: `${height}px` }}>
        {width > 0 && (
          <>
            <Edges edges={edges} />
            <ul aria-label="Replication tree">
              {/* The order is fixed, because moving a card in the DOM would take its focus away. */}
              {cluster.members.map(member => (
                <li
                  key={member.id}
                  aria-label={member.id}
                  style={{
                    transform: translate(getCorner(member.id)),
                    width: `${cardWidth}px`,
                    height: `${cardHeight}px`,
                  }}
                >
                  <ServerCard member={member} cluster={cluster} faults={faults} />
                </li>
              ))}
            </ul>
            {edges.map(edge => (
              <span
                key={edge.link.toSorted().join()}
                class="tree-mark"
                style={{ transform: translate(edge.label) }}
              >
                <EdgeMark edge={edge} faults={faults} />
              </span>
            ))}
          </>
        )}
      </div>
    </div>
  );
}

const Edges = ({ edges }: { readonly edges: readonly Edge[] }) => (
  <svg aria-hidden="true">
    {['direct', 'detour'].map(kind => (
      <marker
        key={kind}
        id={`arrow-${kind}`}
        class={kind}
        viewBox="0 0 8 8"
        refX="6"
        refY="4"
        markerWidth="5"
        markerHeight="5"
        orient="auto"
      >
        <path d="M0 0 8 4 0 8z" />
      </marker>
    ))}
    {edges.map(({ link, kind, path }) => (
      <g key={link.join() + path} class={`edge ${kind}`}>
        <path d={path} marker-end={kind === 'broken' ? undefined : `url(#arrow-${kind})`} />
        {kind !== 'broken' && <path d={path} class="flow" />}
      </g>
    ))}
  </svg>
);

function EdgeMark({
  edge: { link, kind },
  faults,
}: Pick<Props, 'faults'> & { readonly edge: Edge }) {
  if (faults !== undefined && (kind !== 'broken' || includesLink(faults.cuts, link))) {
    return <LinkControl link={link} faults={faults} />;
  }
  if (kind !== 'broken') return null;
  const label = `The link between ${link.join(' and ')} is down`;
  return (
    <span class="link-mark bad" role="img" aria-label={label} title={label}>
      <Icon name="close" />
    </span>
  );
}

function ServerCard({ member, cluster, faults }: Props & { readonly member: Member }) {
  const state = faults?.servers.find(({ id }) => id === member.id)?.state ?? 'running';
  const role = describeRole(member, cluster);
  const isDown = !member.reachable || state !== 'running';
  const lag = getLag(member, cluster);
  const isSmall = isCompact(cluster.members.length);
  const explanation = explainSource(member, cluster);
  return (
    <div
      class={`server-card ${isDown ? 'bad down' : role.tone}`}
      title={isSmall ? explanation : undefined}
    >
      <div class="server-card-row">
        <strong title={member.address}>{member.id}</strong>
        {state === 'running' ? (
          <Badge tone={role.tone}>{role.label}</Badge>
        ) : (
          <Badge tone="bad">{state}</Badge>
        )}
      </div>
      <p class={isSmall ? 'offscreen' : ''}>{explanation}</p>
      <div class="server-card-row">
        <span class="muted">
          {member.id === cluster.leader
            ? `Term ${formatCount(cluster.term)}`
            : `Lag ${formatCount(lag)}`}
        </span>
        {faults !== undefined && <ProcessControls server={member.id} faults={faults} />}
      </div>
    </div>
  );
}

export function describeRole(member: Member, { leader }: Cluster): { label: string; tone: Tone } {
  const { id, reachable, role, standing, following } = member;
  if (!reachable) return { label: 'unreachable', tone: 'bad' };
  if (id === leader) return { label: 'leader', tone: 'accent' };
  if (role === 'leader') return { label: 'old leader', tone: 'warn' };
  if (standing !== 'voter' && standing !== 'nonVoter') return { label: standing, tone: 'warn' };
  if (leader !== null && !following) return { label: 'partitioned', tone: 'warn' };
  if (standing === 'nonVoter') return { label: 'non-voter', tone: 'neutral' };
  if (role === 'follower') return { label: role, tone: 'neutral' };
  return { label: role === 'preCandidate' ? 'pre-candidate' : (role ?? 'unknown'), tone: 'warn' };
}
