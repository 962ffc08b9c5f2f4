import { conditionRegistry } from '../../../common/conditions/registry.ts';
import { quorumSize } from '../../../consensus/state/quorum.ts';
import type { MemberView } from '../member-view.ts';
import { groupServers } from '../server-groups.ts';
import { type Finding, warning } from './finding.ts';

/** Ordinary load does not make a round trip within one zone this long. */
const sameZoneRoundTripMaxMs = 50;

/** Checks the zones that the members announce, unless none has one. */
export function findZoneProblems(members: readonly MemberView[]): Finding[] {
  if (members.every(({ fact }) => fact?.zone === undefined)) return [];
  return [
    ...findVitalZones(members.filter(({ standing }) => standing === 'voter')),
    ...findMissingZones(members),
    ...findSimilarNames(members),
    ...findDistantNeighbours(members),
  ];
}

const groupByZone = (members: readonly MemberView[]): Map<string, string[]> =>
  groupServers(members.map(({ id, fact }) => [id, fact?.zone]));

const doubt = (servers: readonly string[], cause: string): Finding =>
  warning('zoneDoubtful', servers, cause, conditionRegistry.zoneDoubtful.remedy);

/** Finds the zones without which the other voters are no majority, if there are several zones. */
function findVitalZones(voters: readonly MemberView[]): Finding[] {
  const zones = groupByZone(voters);
  if (zones.size < 2) return [];
  return [...zones]
    .filter(([, ids]) => voters.length - ids.length < quorumSize(voters.length))
    .map(([zone, ids]) =>
      warning(
        'zoneNeededForQuorum',
        ids,
        `zone ${JSON.stringify(zone)} has ${ids.length} of the ${voters.length} voters, so the ` +
          'cluster stops if that zone is lost',
        conditionRegistry.zoneNeededForQuorum.remedy,
      ),
    );
}

function findMissingZones(members: readonly MemberView[]): Finding[] {
  const ids = members.filter(({ fact, reachable }) => reachable && !fact?.zone).map(({ id }) => id);
  return ids.length === 0 || !members.some(({ fact }) => fact?.zone)
    ? []
    : [doubt(ids, `no zone is set for ${ids.join(', ')}, unlike for the others`)];
}

function findSimilarNames(members: readonly MemberView[]): Finding[] {
  const zones = groupByZone(members);
  const spellings = groupServers([...zones.keys()].map(zone => [zone, zone.trim().toLowerCase()]));
  return [...spellings.values()]
    .filter(names => names.length > 1)
    .map(names =>
      doubt(
        names.flatMap(name => zones.get(name) ?? []),
        `the zones ${names.map(name => JSON.stringify(name)).join(' and ')} differ only in case or spaces`,
      ),
    );
}

function findDistantNeighbours(members: readonly MemberView[]): Finding[] {
  // The round trips of an overloaded server say nothing about distance.
  const healthy = members.filter(({ fact }) => fact?.neededTimeoutMs === undefined);
  return [...groupByZone(healthy)].flatMap(([zone, ids]) => {
    const links = healthy
      .filter(({ id }) => ids.includes(id))
      .flatMap(({ id, telemetry }) => telemetry?.links.map(link => ({ id, ...link })) ?? []);
    const link = links.find(
      ({ peer, isUp, roundTripMs }) =>
        ids.includes(peer) && isUp && roundTripMs > sameZoneRoundTripMaxMs,
    );
    if (link === undefined) return [];
    const cause =
      `${link.id} and ${link.peer} both have the zone ${JSON.stringify(zone)}, but a round trip ` +
      `between them takes ${Math.round(link.roundTripMs)} ms`;
    return [doubt([link.id, link.peer], cause)];
  });
}
