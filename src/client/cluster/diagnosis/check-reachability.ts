import type { MemberView } from '../member-view.ts';
import type { Evidence, ServerEvidence } from './collect-evidence.ts';
import { type Check, error, type Finding, warning } from './finding.ts';

/** What a TCP probe says about a server that does not respond. */
const tcpExplanations: Readonly<Record<string, string>> = {
  refused: 'nothing listens on the port',
  silent: 'the connection times out',
  unreachable: 'the name does not resolve or there is no route',
  open: 'the port accepts connections, but no response arrives',
};

const explain = (tcp: string | undefined): string =>
  tcpExplanations[tcp ?? ''] === undefined ? '' : `: ${tcpExplanations[tcp ?? '']}`;

/** Checks the path from the observer to each server, and between the servers in both directions. */
export const checkReachability: Check = ({ members }, evidence) => {
  const reachable = members.filter(member => member.reachable);
  const unreachable = members.filter(
    ({ reachable, standing, isLeaving }) =>
      !reachable && standing !== 'awaited' && (standing === 'voter' || !isLeaving),
  );
  const links = evidence.servers.flatMap(server => listBrokenLinks(server, reachable));
  const linkCount = reachable.length * (reachable.length - 1);
  const linkSummary =
    linkCount === 0 ? '' : `; ${linkCount - links.length} of ${linkCount} links between them work`;
  return {
    findings: [
      ...unreachable.map(member => describeUnreachable(member, evidence)),
      ...links.flatMap(link => describeLink(link, links)),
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
  if (isFollowing && tcp !== 'refused') {
    const cause = `${id} follows the leader, but ${observer} cannot reach it at ${address}`;
    const remedy = `Check the address and the firewall between ${observer} and ${id}.`;
    return warning('unreachableFromHere', [id], cause + explain(tcp), remedy);
  }
  const action =
    tcp === 'open'
      ? `Check whether the process of ${id} is paused or overloaded.`
      : `Start ${id}, or check its host, address and firewall.`;
  return error(
    'serverUnreachable',
    [id],
    `${id} does not respond at ${address}${explain(tcp)}`,
    `${action} If it is lost for good, run "gossip-raft member replace ${id}".`,
  );
}

type Link = { readonly from: string; readonly to: string; readonly detail: string };

/** Lists a server's broken links to the peers that the observer can reach. */
function listBrokenLinks(
  { id: from, description, diagnostics }: ServerEvidence,
  reachable: readonly MemberView[],
): Link[] {
  // A server outside the membership gets no heartbeat replies, which is reported as such.
  const members = reachable.filter(
    ({ standing, fact }) =>
      ['voter', 'nonVoter', 'learner'].includes(standing) && fact?.role !== 'fresh',
  );
  if (description === undefined || !members.some(({ id }) => id === from)) return [];
  return members.flatMap(({ id: to }) => {
    if (to === from) return [];
    if (diagnostics === undefined) {
      return description.connectedPeers.includes(to) ? [] : [{ from, to, detail: '' }];
    }
    const link = diagnostics.brokenLinks.find(({ peer }) => peer === to);
    return link ? [{ from, to, detail: ` at ${link.address}${explain(link.tcp)}` }] : [];
  });
}

function describeLink({ from, to, detail }: Link, links: readonly Link[]): Finding[] {
  const reverse = links.find(link => link.from === to && link.to === from);
  if (reverse === undefined) {
    const cause = `${to} reaches ${from}, but ${from} cannot reach ${to}${detail}`;
    const remedy = `Check the address of ${to} in the configuration of ${from}, and the firewall of ${to}.`;
    return [warning('linkDownOneWay', [from, to], cause, remedy)];
  }
  if (from > to) return [];
  const cause = `${from} and ${to} cannot reach each other (${from} to ${to}${detail})`;
  const remedy = `Check the network, firewalls and certificates between ${from} and ${to}. Other servers relay for them meanwhile.`;
  return [warning('linkDown', [from, to], cause, remedy)];
}
