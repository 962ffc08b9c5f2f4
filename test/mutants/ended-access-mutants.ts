import { inFile, type Mutant, withFocus } from './mutant.ts';

const [restoreMutant, accessMutant] = [withFocus('restore'), withFocus('access')];
const record = 'security/access-record.ts';
const pending = 'host/auth/pending-revocations.ts';
const plan = 'server/security/plan-revocations.ts';
const later = 'cli/backup/later-revocations.ts';
const accessControl = 'server/access/access-control.ts';

/** Mutants that let access outlive its end, or end the wrong access. */
export const endedAccessMutants: readonly Mutant[] = [
  restoreMutant(
    'ended access: only tokens are recorded',
    inFile('server/security/access-recorder.ts', '...before.keys(), ', ''),
  ),
  restoreMutant(
    'ended access: a grant that was given again is revoked',
    inFile(record, 'else revoked.delete(change.right);', ''),
  ),
  restoreMutant(
    'ended access: the record of an unrelated cluster counts',
    inFile(record, '!isSameLineage(change.clusterId, clusterId)', 'false'),
  ),
  restoreMutant(
    'ended access: a torn line swallows the next one',
    inFile(record, 'separator + lines', 'lines'),
  ),
  restoreMutant(
    "ended access: the leader ignores the voters' records",
    inFile('server/security/restored-rights.ts', '...(await this.#peerChanges), ', ''),
  ),
  restoreMutant(
    'ended access: servers serve after the first of several entries',
    inFile(plan, '    record(restoreAction),\n', ''),
  ),
  restoreMutant(
    'ended access: the last admin token cannot be revoked again',
    inFile(plan, 'needsStandIn ? addition : []', '[]'),
  ),
  restoreMutant(
    'ended access: a restored server serves before its first entry',
    inFile(pending, 'if (isJustRestored(state)) return true;', ''),
  ),
  accessMutant(
    'ended access: a server serves before the revocations are repeated',
    inFile(accessControl, 'return restoreRefusal;', 'return undefined;'),
  ),
  accessMutant(
    'ended access: any server certificate gives rights',
    inFile('server/access/former-members.ts', 'newestConfig === undefined ||', 'true ||'),
  ),
  accessMutant(
    'ended access: a removal leaves the invitation open',
    inFile('server/rpc/change-members.ts', 'invitations.has(name)', 'false'),
  ),
  accessMutant(
    "ended access: an invitation's certificate is never revoked",
    inFile('server/security/member-certificates.ts', '!isInvitedCertificate(record)', 'true'),
  ),
  accessMutant(
    'ended access: an unseen certificate works again when its name returns',
    inFile('server/access/rpc-caller.ts', 'removalError !== undefined', 'false'),
  ),
  accessMutant(
    'ended access: a refused removal revokes certificates',
    inFile('server/security/removed-servers.ts', "removed.directoryId ?? ''", "''"),
  ),
  restoreMutant(
    'ended access: an earlier point lacks the later revocations',
    inFile(later, 'periods.push({ last: newest })', 'void 0'),
  ),
  restoreMutant(
    'ended access: a right that a successor never had is revoked',
    inFile(later, 'first?.auth ?? restored', 'restored'),
  ),
  withFocus('agentAccess')(
    'ended access: a certificate from before a removal opens tunnels',
    inFile('orchestrator/proxy/agent-guard.ts', 'parseRemovals(this.#revokedSerials)', 'new Map()'),
  ),
  withFocus('agentAccess')(
    'ended access: a removed server opens tunnels',
    inFile('orchestrator/proxy/agent-guard.ts', 'this.#security.isMember(identity.name)', 'true'),
  ),
];
