import { mergeConditions, toActiveCondition } from '../../../common/conditions/condition.ts';
import { system } from '../../../common/platform/system.ts';
import { formatReissueRemedy, listExpiryConditions } from '../../../security/expiry.ts';
import { listHeldCertificates } from '../certificate-inventory.ts';
import type { MemberView } from '../member-view.ts';
import { formatGroups, groupServers, listOutliers } from '../server-groups.ts';
import { type Check, error, type Finding, noDataResult, warning } from './finding.ts';

/** Checks the security modes, and that certificates are valid and trusted by all servers. */
export const checkCertificates: Check = view => {
  const reachable = view.members.filter(member => member.reachable);
  if (reachable.length === 0) return noDataResult();
  const holders = listHeldCertificates(view);
  // No server reports on a standalone gateway. The servers' own reports replace the other findings.
  const expiries = holders
    .flatMap(holder => listExpiryConditions(holder, holder.certificates))
    .map(report => toActiveCondition(report));
  const findings = [
    ...checkModes(reachable),
    ...mergeConditions(expiries).map(
      ({ check: _check, isAdvisory: _isAdvisory, ...finding }) => finding,
    ),
    ...reachable.flatMap(member => checkTrust(member, reachable)),
  ];
  const certificates = holders.flatMap(holder => holder.certificates);
  if (certificates.length === 0) return { findings, summary: 'security is off', isSkipped: true };
  const expiresAtMs = Math.min(...certificates.map(({ expiresAtMs }) => expiresAtMs));
  const date = new Date(expiresAtMs).toISOString().slice(0, 10);
  const verb = expiresAtMs > system.wallNow() ? 'expires' : 'expired';
  return { findings, summary: `the first ${verb} on ${date}` };
};

function checkModes(members: readonly MemberView[]): Finding[] {
  const modes = groupServers(members.map(({ id, security }) => [id, security?.mode || 'off']));
  const remedy = 'Finish securing the cluster; "gossip-raft security status" shows the next step.';
  if (modes.size > 1) {
    const cause = `the security modes differ: ${formatGroups(modes)}`;
    return [warning('securityModeMismatch', listOutliers(modes), cause, remedy)];
  }
  const [mode] = modes.keys();
  if (mode === 'off' || mode === 'require') return [];
  const cause = `the security mode is "${mode}", which still admits callers without a token`;
  return [warning('securityIncomplete', [], cause, remedy)];
}

function checkTrust({ id, security }: MemberView, members: readonly MemberView[]): Finding[] {
  if (!security?.certificate) return [];
  if (security.isRevoked) {
    const cause = `the certificate of ${id} is revoked`;
    return [error('certificateRevoked', [id], cause, formatReissueRemedy(id))];
  }
  const distrusting = members
    .filter(({ security: peer }) => peer?.certificate)
    .filter(
      ({ security: peer }) =>
        !peer?.authorities.some(({ fingerprint }) => fingerprint === security.rootFingerprint),
    )
    .map(peer => peer.id);
  if (distrusting.length === 0) return [];
  const cause = `the CA of the certificate of ${id} is not trusted by ${distrusting.join(', ')}`;
  const remedy = 'Copy the current ca.pem to every server.';
  return [error('certificateUntrusted', [id, ...distrusting], cause, remedy)];
}
