import type { ClusterView } from '../cluster-view.ts';
import { formatGroups, groupServers, listOutliers } from '../server-groups.ts';
import type { ServerEvidence } from './collect-evidence.ts';
import { type Check, type Finding, noDataResult, warning } from './finding.ts';

type Settings = NonNullable<NonNullable<ServerEvidence['diagnostics']>['settings']>;

/** Checks that the servers' settings agree with each other, with their files and the membership. */
export const checkConfiguration: Check = (view, { servers }) => {
  const settings = view.members
    .filter(({ reachable }) => reachable)
    .map(({ id, fact }) => {
      const values: Readonly<Record<string, string>> = {
        ...(fact && {
          'timing.heartbeatMs': String(fact.timing.heartbeatIntervalMs),
          'timing.electionMs': String(fact.timing.electionTimeoutMs),
          'timing.leaseMs': String(fact.timing.leaseMs),
        }),
        ...servers.find(server => server.id === id)?.diagnostics?.settings?.values,
      };
      return { id, values };
    });
  if (settings.length === 0) return noDataResult();
  const names = [...new Set(settings.flatMap(({ values }) => Object.keys(values)))];
  const drift = names.flatMap(name => {
    const groups = groupServers(settings.map(({ id, values }) => [id, values[name]]));
    if (groups.size < 2) return [];
    const remedy = name.startsWith('nodes.')
      ? `Set ${name} to the same value everywhere. Only the value in that server's own file counts.`
      : `Set ${name} to the same value everywhere, and restart the changed servers one at a time.`;
    const cause = `${name} differs: ${formatGroups(groups)}`;
    return [warning('settingsDiffer', listOutliers(groups), cause, remedy)];
  });
  return {
    findings: [...drift, ...checkFiles(view, servers), ...checkForeignPeers(view)],
    summary: `${names.length - drift.length} of ${names.length} shared settings agree`,
  };
};

/** Servers often share a file, so identical problems are reported once. */
function checkFiles(view: ClusterView, servers: readonly ServerEvidence[]): Finding[] {
  const group = (describe: (settings: Settings) => string) => [
    ...groupServers(
      servers.map(({ id, diagnostics }) => [
        id,
        (diagnostics?.settings && describe(diagnostics.settings)) || undefined,
      ]),
    ),
  ];
  const formatList = (ids: readonly string[]): string =>
    ids.toSorted((a, b) => a.localeCompare(b)).join(', ');
  const members = formatList(
    view.members.map(({ id, staysNonVoter }) => withRole(id, staysNonVoter === true)),
  );
  const isMembershipStable = view.clusterId !== undefined && view.changes.length === 0;
  return [
    ...group(({ fileError }) => fileError).map(([message, ids]) =>
      warning(
        'configurationInvalid',
        ids,
        `the configuration file of ${formatList(ids)} is no longer valid: ${message}`,
        'Correct the file. A server cannot restart with it.',
      ),
    ),
    ...group(({ awaitingRestart }) => awaitingRestart.join(', ')).map(([fields, ids]) =>
      warning(
        'restartPending',
        ids,
        `the configuration file of ${formatList(ids)} has changes to ${fields} that are not in effect`,
        `Restart ${formatList(ids)} one at a time, or undo the changes.`,
      ),
    ),
    ...group(({ listedServers, listedNonVoters }) =>
      formatList(listedServers.map(id => withRole(id, listedNonVoters.includes(id)))),
    )
      .filter(([listed]) => isMembershipStable && listed !== members)
      .map(([listed, ids]) =>
        warning(
          'serverListOutdated',
          ids,
          `the configuration file of ${formatList(ids)} lists ${listed}, but the members are ${members}`,
          describeReconciliation(
            view,
            servers.find(({ id }) => id === ids[0])?.diagnostics?.settings,
          ),
        ),
      ),
  ];
}

/**
 * Names both ways to end a difference, because either side may be the outdated one. A server
 * proposes only the edits that it sees while it runs, so a restart with a new file changes nothing.
 */
function describeReconciliation(
  { members }: ClusterView,
  file: Settings | null | undefined,
): string {
  const { listedServers = [], listedNonVoters = [] } = file ?? {};
  const additions = listedServers
    .filter(id => !members.some(member => member.id === id))
    .map(id => `add ${id}`);
  const changes = members.flatMap(({ id, staysNonVoter = false }) => {
    if (!listedServers.includes(id)) return `remove ${id}`;
    if (staysNonVoter === listedNonVoters.includes(id)) return [];
    return `${staysNonVoter ? 'promote' : 'demote'} ${id}`;
  });
  const commands = [...additions, ...changes].map(change => `"gossip-raft member ${change}"`);
  return (
    `If the file is right, run ${commands.join(', then ')}. ` +
    'If the membership is right, update "nodes" in the file. No restart is needed.'
  );
}

const withRole = (id: string, isNonVoter: boolean): string =>
  isNonVoter ? `${id} (non-voter)` : id;

const checkForeignPeers = ({ foreigners }: ClusterView): Finding[] =>
  foreigners.map(({ metBy, server, address, isAnswer, clusterId }) =>
    warning(
      'foreignCluster',
      [metBy],
      `${metBy} ${isAnswer ? 'connected to' : 'was contacted by'} ${server} of another cluster ` +
        `(${clusterId}) at ${address}`,
      `Correct the addresses in the configuration of ${isAnswer ? metBy : 'the other cluster'}.`,
    ),
  );
