import { inFile, type Mutant, withFocus } from './mutant.ts';

const accessMutant = withFocus('access');

/** Each of these removes one access check from the server or the client. */
export const accessMutants: readonly Mutant[] = [
  accessMutant(
    'backup grant: it is accepted below feature level 9',
    inFile('machines/auth/grant.ts', 'return featureLevels.backupGrant;', 'return 0;'),
  ),
  accessMutant(
    'backup grant: it counts as admin',
    inFile(
      'machines/auth/rights.ts',
      "action === 'admin'",
      "action === 'admin' || action === 'backup'",
    ),
  ),
  accessMutant(
    'backup grant: the monitor grant allows backups',
    inFile(
      'machines/contract/permission.ts',
      "needsGrant('cluster', 'backup', '')",
      "needsGrant('cluster', 'monitor', '')",
    ),
  ),
  accessMutant(
    'backup grant: any token resets the backup age',
    inFile(
      'server/rpc/permissions.ts',
      'RecordBackup: () => backupRule',
      'RecordBackup: () => authenticatedRule',
    ),
  ),
  accessMutant(
    'RPC access: an isolated server keeps serving data',
    inFile('server/access/access-control.ts', '!this.#isIsolated', 'true'),
  ),
  accessMutant(
    'RPC access: a token is called unknown without catching up',
    inFile('server/access/access-control.ts', 'if (mayBeStale) return true;', ''),
  ),
  accessMutant(
    'RPC access: unapplied entries count as caught up',
    inFile(
      'host/auth/state-freshness.ts',
      'target.index > this.#context.applyLoop.state.appliedIndex',
      'false',
    ),
  ),
  accessMutant(
    'RPC access: a system suspend does not count as time without a leader',
    inFile('host/auth/state-freshness.ts', ' && this.#currentAtWallMs >= oldestWallMs', ''),
  ),
  accessMutant(
    'RPC access: streams are not rechecked when rights change',
    inFile('server/access/access-control.ts', 'revision !== this.#checkedAuthRevision', 'false'),
  ),
  accessMutant(
    'RPC access: tokens expire only by log time',
    inFile(
      'server/access/access-control.ts',
      'Math.max(clock.wallMs, host.wallNow())',
      'clock.wallMs',
    ),
  ),
  accessMutant(
    'RPC access: declared permissions are not checked',
    inFile('server/rpc/protect-service.ts', '!access.isEnabled', 'true'),
  ),
  accessMutant(
    'RPC access: the mode require admits anonymous callers',
    inFile(
      'server/access/access-control.ts',
      'this.#requiresCredentials ? caller.principal',
      'false ? caller.principal',
    ),
  ),
  accessMutant(
    'RPC access: a token ID is accepted without its secret',
    inFile('server/access/rpc-caller.ts', 'verifyToken(authContext, digest)', 'undefined'),
  ),
  accessMutant(
    'RPC access: writes are proposed without a check',
    inFile('server/rpc/writes/put-entries.ts', 'batch.check(false) === undefined', 'true'),
  ),
  accessMutant(
    'RPC access: any user may use a session',
    inFile(
      'server/rpc/writes/write-access.ts',
      'authorizeSession(context.applyLoop.state, principal, session)',
      'undefined',
    ),
  ),
  accessMutant(
    'RPC access: watch filters are not checked',
    inFile('server/rpc/reads/watch.ts', 'authorizeWatch(at, principal, name, filter)', 'undefined'),
  ),
  accessMutant(
    'RPC access: claims are not checked',
    inFile(
      'server/rpc/jobs/claim-access.ts',
      'authorizeClaim(authContext, principal, request)',
      'undefined',
    ),
  ),
  accessMutant(
    'RPC access: a waiting read is not checked again',
    inFile('server/rpc/reads/read-access.ts', '{ isAllowed, ...options }', 'options'),
  ),
  accessMutant(
    'RPC access: an anonymous view has the rights of its client',
    inFile('client/cluster-client.ts', "token: token ?? ''", 'token'),
  ),
  accessMutant(
    'RPC access: watches of different tokens share a stream',
    inFile(
      'client/watch/watch-multiplexer.ts',
      'JSON.stringify(source)',
      'JSON.stringify(source.filter)',
    ),
  ),
  accessMutant(
    'backup age: one kind of backup resets the age of another',
    inFile(
      'machines/auth/last-backup.ts',
      'backups.with(kind, { kind,',
      "backups.with('file', { kind,",
    ),
  ),
];
