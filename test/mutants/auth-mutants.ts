import { inFile, type Mutant, machineMutant } from './mutant.ts';

/** Mutants that each remove one access check from the state machines. */
export const authMutants: readonly Mutant[] = [
  machineMutant(
    'auth state: a request without a token is allowed',
    inFile('machines/runtime/access/authorize.ts', "permission.type === 'public'", 'true'),
  ),
  machineMutant(
    'auth state: only the first of several ranges is authorized',
    inFile('machines/journal/select.ts', 'ranges.map(', 'ranges.slice(0, 1).map('),
  ),
  machineMutant(
    'auth state: one permitted range authorizes the others',
    inFile('machines/journal/select.ts', 'needs.all(', 'needs.any('),
  ),
  machineMutant(
    'auth state: the secret of a token is not checked',
    inFile('machines/auth/caller.ts', '!isSameHash(token.hash, hash)', 'false'),
  ),
  machineMutant(
    'auth state: revoked tokens stay valid',
    inFile('machines/auth/state.ts', 'revokedAtMs === undefined && ', ''),
  ),
  machineMutant(
    'auth state: tokens never expire',
    inFile('machines/auth/state.ts', 'wallMs < expiresAtMs', 'true'),
  ),
  machineMutant(
    'auth state: apply does not recheck the token',
    inFile('machines/auth/caller.ts', 'if (denial !== undefined) return denial;', ''),
  ),
  machineMutant(
    'auth state: apply does not recheck the grants',
    inFile('machines/runtime/access/access-hooks.ts', 'denial ?? new', 'new'),
  ),
  machineMutant(
    'auth state: later operations are checked only against the initial state',
    inFile('machines/runtime/access/access-hooks.ts', 'index === 0', 'index >= 0'),
  ),
  machineMutant(
    'auth state: unattributed commands may manage users',
    inFile(
      'machines/runtime/access/access-hooks.ts',
      'if (isAuthOperation(operation)) throw',
      'if (false) throw',
    ),
  ),
  machineMutant(
    'auth state: anonymous callers may manage users',
    inFile('machines/auth/check-permission.ts', "permission.type === 'identified'", 'false'),
  ),
  machineMutant(
    'auth state: admins may send internal operations',
    inFile(
      'machines/auth/check-permission.ts',
      "principal.kind === 'server'",
      "principal.kind === 'server' || rights.isAdmin",
    ),
  ),
  machineMutant(
    'auth state: a denial is not cached',
    inFile(
      'machines/runtime/apply/apply-transactions.ts',
      'session, item.sequence, { result: deniedResult',
      'undefined, item.sequence, { result: deniedResult',
    ),
  ),
  machineMutant(
    'auth state: the failure branch is not checked',
    inFile(
      'machines/runtime/transaction.ts',
      'const operation of failure',
      'const operation of success',
    ),
  ),
  machineMutant(
    'auth state: conditions are not checked',
    inFile(
      'machines/runtime/transaction.ts',
      'const condition of compare',
      'const condition of compare.slice(1)',
    ),
  ),
  machineMutant(
    'auth state: the start of a range is not checked',
    inFile('machines/auth/rights.ts', 'range.start > firstUncoveredKey', 'false'),
  ),
  machineMutant(
    'auth state: the end of a range is not checked',
    inFile('machines/auth/rights.ts', 'end !== undefined && end <= range.end', 'true'),
  ),
  machineMutant(
    'auth state: queue and lock prefixes are ignored',
    inFile('machines/auth/rights.ts', 'name.startsWith(grant.prefix)', 'true'),
  ),
  machineMutant(
    'auth state: a submitter reads the jobs of others',
    inFile('machines/auth/rights.ts', "grant.action === 'work'", "grant.resource === 'queues'"),
  ),
  machineMutant(
    'auth state: previous values need no read grant',
    inFile('machines/kv/permissions.ts', 'return wantsPrevious ?', 'return false ?'),
  ),
  machineMutant(
    'auth state: jobs addressed by ID are not checked',
    inFile('machines/jobs/permissions.ts', 'getTable(states).find(id)?.queue', 'undefined'),
  ),
  machineMutant(
    'auth state: the parents of a job are not checked',
    inFile('machines/jobs/permissions.ts', 'after?.ids ?? []', '[]'),
  ),
  machineMutant(
    'auth state: flow grants: a job follows a job that its submitter cannot read',
    inFile('machines/jobs/add.ts', 'source === queue ? [] : source', 'source === queue ? [] : []'),
  ),
  machineMutant(
    'auth state: flow grants: a parent adopts a job that its submitter cannot read',
    inFile('machines/bullmq/add.ts', 'parent.queue ? [] : queue', 'parent.queue ? [] : []'),
  ),
  machineMutant(
    'auth state: flow grants: workers read results before the level that guards them',
    inFile(
      'machines/jobs/permissions.ts',
      'if (level < featureLevels.sharedJobRules)',
      'if (level < 0)',
    ),
  ),
  machineMutant(
    'auth state: a repeated claim ID is not checked',
    inFile('machines/jobs/permissions.ts', '.claimed(id)', ".claimed('')"),
  ),
  machineMutant(
    'auth state: any user may use an owned lease',
    inFile('machines/auth/check-permission.ts', 'ownership.owner === caller.owner', 'true'),
  ),
  machineMutant(
    'auth state: any user may revoke a lease without an owner',
    inFile('machines/auth/check-permission.ts', 'return isCovered ?', 'return true ?'),
  ),
  machineMutant(
    'auth state: any sender may write to a session',
    inFile('machines/runtime/retries/sessions.ts', 'session.owner === owner', 'true'),
  ),
  machineMutant(
    'auth state: any caller may read the results of a session',
    inFile(
      'machines/runtime/access/authorize.ts',
      'owner === getOwnerId(states, principal)',
      'true',
    ),
  ),
  machineMutant(
    'auth state: a user may adopt a session',
    inFile('machines/runtime/access/authorize.ts', 'mayAdoptSession && ', ''),
  ),
  machineMutant(
    'auth state: snapshots lose the session owners',
    inFile(
      'machines/runtime/encoding/snapshot-records.ts',
      'restoreSessionOwners(sessions, sessionOwners);',
      '',
    ),
  ),
  machineMutant(
    'auth state: all users share their idempotency keys',
    inFile(
      'machines/runtime/retries/idempotency-scope.ts',
      'owner === undefined\n    ? idempotency',
      'true\n    ? idempotency',
    ),
  ),
  machineMutant(
    'auth state: a colliding idempotency key replays a foreign result',
    inFile(
      'machines/runtime/retries/idempotency-scope.ts',
      'result : undefined',
      'result : result',
    ),
  ),
  machineMutant(
    'auth state: a removed user keeps its tokens',
    inFile('machines/auth/users.ts', 'tokens.withAll(revokedTokens)', 'tokens'),
  ),
  machineMutant(
    'auth state: the last admin can be removed',
    inFile('machines/auth/invariants.ts', '!hadAdmin || hasAdmin(draft)', 'true'),
  ),
  machineMutant(
    'auth state: bootstrap works repeatedly',
    inFile('machines/auth/tokens.ts', 'isBootstrapped: true', 'isBootstrapped: false'),
  ),
  machineMutant(
    'auth state: registering a certificate undoes its revocation',
    inFile('machines/auth/certificates.ts', 'isSerialRevoked(draft.states, serial)', 'false'),
  ),
  machineMutant(
    'auth state: an invitation needs no proof',
    inFile('machines/auth/queries.ts', 'isSameHash(candidate.proofHash, proofHash)', 'true'),
  ),
  machineMutant(
    'auth state: backups contain invitations',
    inFile(
      'machines/runtime/encoding/snapshot-records.ts',
      '...state.states, auth',
      '...state.states',
    ),
  ),
  machineMutant(
    'auth state: the text mirror shows token hashes',
    inFile('machines/runtime/encoding/command-text.ts', 'success.some(isAuthOperation) || ', ''),
  ),
];
