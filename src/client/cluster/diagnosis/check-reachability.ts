import { parseAddress } from '../../../common/addresses.ts';
import { ephemeralPortMin } from '../../../common/errors/listen-errors.ts';
import type { MemberView } from '../member-view.ts';
import type { Evidence, ServerEvidence } from './collect-evidence.ts';
import { type Check, error, type Finding, warning } from './finding.ts';

/** What a TCP probe says about a server that does not respond. */
const tcpExplanations: Readonly<Record<string, string>> = {
  refused: 'nothing listens on the port',
  silent: 'the connection times out',
  unreachable: 'the host cannot be reached',
  open: 'the port accepts connections, but no response arrives',
};

function explain(address: string, tcp = ''): string {
  if (tcp === 'unresolved')
    return `: the DNS lookup of ${parseAddress(address).host} fails or is too slow`;
  return tcpExplanations[tcp] === undefined ? '' : `: ${tcpExplanations[tcp]}`;
}

/** Checks the path from the observer to each server, and between the servers in both directions. */
export const checkReachability: Check = ({ members }, evidence) => {
  const reachable = members.filter(member => member.reachable);
  const unreachable = members.filter(
    ({ reachable, hasOtherDirectory, standing, isLeaving }) =>
      !reachable &&
      !hasOtherDirectory &&
      standing !== 'awaited' &&
      (standing === 'voter' || !isLeaving),
  );
  const checkedLinks = evidence.servers.flatMap(server => listCheckedLinks(server, reachable));
  const brokenLinks = checkedLinks.filter(({ isBroken }) => isBroken);
  const isSampled = evidence.servers.some(server =>
    reachable.some(({ id }) => isSkipped(server, id)),
  );
  const linkCount = isSampled ? checkedLinks.length : reachable.length * (reachable.length - 1);
  const linkSummary =
    linkCount === 0
      ? ''
      : `; ${linkCount - brokenLinks.length} of ${linkCount} ${isSampled ? 'checked ' : ''}links between them work`;
  return {
    findings: [
      ...unreachable.map(member => describeUnreachable(member, evidence)),
      ...brokenLinks.flatMap(link => describeLink(link, checkedLinks)),
    ],
    summary: `${reachable.length} of ${members.length} servers respond${linkSummary}`,
  };
};

function describeUnreachable(
  { id, address, isFollowing }: MemberView,
  { observer, servers }: Evidence,
): Finding {
  const { failure, tcp } = servers.find(server => server.id === id) ?? {};
  if (failure !== undefined) {
    const remedy = `Check that ${address} is the address of ${id}, and that both sides have the same clusterName, CA and security mode.`;
    return error('serverRefuses', [id], `${id} at ${address}: ${failure.message}`, remedy);
  }
  const lookupRemedy =
    tcp === 'unresolved'
      ? `Check that ${id} is running, and run "getent ahosts ${parseAddress(address).host}" where ${observer} runs.`
      : undefined;
  if (isFollowing && tcp !== 'refused') {
    const cause = `${id} follows the leader, but ${observer} cannot reach it at ${address}`;
    const remedy = `Check the address and the firewall between ${observer} and ${id}.`;
    return warning(
      'unreachableFromHere',
      [id],
      cause + explain(address, tcp),
      lookupRemedy ?? remedy,
    );
  }
  const action =
    tcp === 'open'
      ? `Check whether the process of ${id} is paused or overloaded.`
      : `Start ${id}, or check its host, address and firewall. A server that is starting opens its port once it has loaded its snapshot.`;
  const portAdvice =
    tcp === 'refused' && parseAddress(address).port >= ephemeralPortMin
      ? ` If it cannot listen, give it a port below ${ephemeralPortMin}: the system can reserve higher ones, or assign them to outgoing connections.`
      : '';
  const files = servers.flatMap(({ diagnostics }) => diagnostics?.settings ?? []);
  const isUnlisted = files.some(({ listedServers }) => !listedServers.includes(id));
  const removal = isUnlisted
    ? `If ${id} should leave the cluster, run "gossip-raft member remove ${id}". Otherwise: `
    : '';
  return error(
    'serverUnreachable',
    [id],
    `${id} does not respond at ${address}${explain(address, tcp)}`,
    `${removal}${lookupRemedy ?? action}${portAdvice} If it is lost for good, run "gossip-raft member replace ${id}".`,
  );
}

type Link = {
  readonly from: string;
  readonly to: string;
  readonly isBroken: boolean;
  readonly detail: string;
};

/** Whether the server left out its link to a peer, as it does for most in a large cluster. */
function isSkipped({ id, diagnostics }: ServerEvidence, peer: string): boolean {
  const checkedPeers = diagnostics?.checkedPeers ?? [];
  return peer !== id && checkedPeers.length > 0 && !checkedPeers.includes(peer);
}

/** Lists the links that a server checked, to the peers that the observer can reach. */
function listCheckedLinks(server: ServerEvidence, reachable: readonly MemberView[]): Link[] {
  const { id: from, description, diagnostics } = server;
  // A server outside the membership gets no heartbeat replies, which is reported as such.
  const members = reachable.filter(
    ({ standing, fact }) =>
      ['voter', 'nonVoter', 'learner'].includes(standing) && fact?.role !== 'fresh',
  );
  if (description === undefined || !members.some(({ id }) => id === from)) return [];
  return members.flatMap(({ id: to }) => {
    if (to === from || isSkipped(server, to)) return [];
    if (diagnostics === undefined) {
      return [{ from, to, isBroken: !description.connectedPeers.includes(to), detail: '' }];
    }
    const link = diagnostics.brokenLinks.find(({ peer }) => peer === to);
    const detail = link ? ` at ${link.address}${explain(link.address, link.tcp)}` : '';
    return [{ from, to, isBroken: link !== undefined, detail }];
  });
}

function describeLink({ from, to, detail }: Link, links: readonly Link[]): Finding[] {
  const reverse = links.find(link => link.from === to && link.to === from);
  if (reverse?.isBroken !== true) {
    const cause = `${reverse ? `${to} reaches ${from}, but ` : ''}${from} cannot reach ${to}${detail}`;
    const remedy = `Check the address of ${to} in the configuration of ${from}, and the firewall of ${to}.`;
    return [warning(reverse ? 'linkDownOneWay' : 'linkDown', [from, to], cause, remedy)];
  }
  if (from > to) return [];
  const cause = `${from} and ${to} cannot reach each other (${from} to ${to}${detail})`;
  const relay = isConnected(from, to, links) ? ' Other servers relay for them meanwhile.' : '';
  const remedy = `Check the network, firewalls and certificates between ${from} and ${to}.${relay}`;
  return [warning('linkDown', [from, to], cause, remedy)];
}

/** Whether working links lead from one server to another. */
function isConnected(from: string, to: string, links: readonly Link[]): boolean {
  const reached = new Set([from]);
  for (const server of reached) {
    for (const link of links) if (link.from === server && !link.isBroken) reached.add(link.to);
  }
  return reached.has(to);
}
