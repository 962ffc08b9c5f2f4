import { sortLabels } from '../machine-code.ts';
import { formatGroups, groupServers, listOutliers } from '../server-groups.ts';
import { type Check, error, type Finding, noDataResult, warning } from './finding.ts';

/** Checks that all servers run the same release and the same custom state machines. */
export const checkVersions: Check = ({ members, hasUpgradeOutage, reason }) => {
  const reachable = members.filter(member => member.reachable);
  const releases = groupServers(
    reachable.map(({ id, version, fact, levelHold }) => [
      id,
      `${version ?? 'unknown'} (feature level ${levelHold?.supportedLevel ?? fact?.commandLevel ?? 0})`,
    ]),
  );
  const machines = groupServers(
    reachable.map(({ id, fact }) => [id, sortLabels(fact?.machines) || 'none']),
  );
  const findings: Finding[] = [];
  if (hasUpgradeOutage) {
    const remedy = 'Stop the servers of the old release, and start every member with the new one.';
    findings.push(error('upgradeOutage', [], reason, remedy));
  } else if (releases.size > 1) {
    const cause = `the servers run different releases: ${formatGroups(releases)}`;
    const remedy = 'Upgrade the older servers one at a time. New features stay off until then.';
    findings.push(warning('versionMismatch', listOutliers(releases), cause, remedy));
  }
  if (machines.size > 1) {
    const cause = `the servers have different state machines: ${formatGroups(machines)}`;
    const remedy = 'Restart the servers one at a time with the same --machine files.';
    findings.push(warning('machineMismatch', listOutliers(machines), cause, remedy));
  }
  for (const { id, machineProblems = [] } of reachable) {
    const remedy = `Read the log of ${id}, correct the state machine and restart the server with it.`;
    findings.push(
      ...machineProblems.map(text => error('machineFailed', [id], `${id} ${text}`, remedy)),
    );
  }
  if (releases.size === 0) return noDataResult(findings);
  return { findings, summary: [...releases.keys()].join(', ') };
};
