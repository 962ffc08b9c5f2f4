import { basename, dirname } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { getAuthState } from '../../machines/auth/state.ts';
import type { States } from '../../machines/contract/draft.ts';
import { AccessRecord, listRevokedRights } from '../../security/access-record.ts';
import { accessRecordFile } from '../../security/tls-files.ts';
import { listRights } from '../../server/security/rights.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';

/**
 * Throws a StartupError if a configuration without `security` would expose the data of a secured
 * cluster. An explicit mode below `require` is allowed; the result then holds a warning.
 */
export function checkRestoredSecurity(
  states: States,
  { path, security }: Pick<LoadedConfiguration, 'path' | 'security'>,
): string[] {
  if (getAuthState(states).users.size === 0 || security?.mode === 'require') return [];
  if (security !== undefined) {
    return [`the security mode in ${path} is "${security.mode}", so clients need no token`];
  }
  throw new StartupError(
    `this data belongs to a secured cluster, but ${path} has no "security" section; nothing was ` +
      'changed. Use a secured configuration, or add "security": {"mode": "off"} to run without authentication',
  );
}

/** Says which access the new cluster takes from the old one's data, and what this machine knows. */
export function describeRestoredAccess(
  states: States,
  clusterId: string | undefined,
  { security }: Pick<LoadedConfiguration, 'security'>,
  dataDirectory: string,
): string[] {
  const auth = getAuthState(states);
  if (auth.users.size === 0) return [];
  const outputRoot = resolveOutputRoot(dirname(dataDirectory), basename(dataDirectory));
  const directories = security === undefined ? [outputRoot] : [security.tls, outputRoot];
  const record = new AccessRecord(
    () => directories,
    warning => printWarnings([warning]),
  );
  const revoked = listRevokedRights(record.read(), clusterId ?? '');
  const count = [...listRights(auth, 0).keys()].filter(right => revoked.has(right)).length;
  return [
    revoked.size > 0
      ? `later revocations that this machine has recorded, and that the leader repeats before it serves: ${count}`
      : `this machine has no record of revoked tokens, users or grants in ${directories.map(accessRecordFile).join(' or ')}. ` +
        'If there were any, copy that file and revoked.jsonl from an old server before you start the cluster',
    'newer tokens do not work; "gossip-raft token recover SERVER" creates an admin token',
  ];
}

export function printWarnings(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
}
