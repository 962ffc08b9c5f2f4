import { existsSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { formatTime } from '../../backup/target/catalog.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { makeDirectories } from '../../common/platform/make-directory.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { getAuthState } from '../../machines/auth/state.ts';
import type { States } from '../../machines/contract/draft.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { AccessRecord, listRevokedRights } from '../../security/access-record.ts';
import { addRevocations } from '../../security/revocation-file.ts';
import { accessRecordFile, revocationFile } from '../../security/tls-files.ts';
import { listRights } from '../../server/security/rights.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import { inheritOwner } from './file-owner.ts';
import type { LaterRevocations, PointHeader } from './later-revocations.ts';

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

/** Saves the revocations where the server of `dataDirectory` reads them. */
export function saveLaterRevocations(
  { rights, certificates }: LaterRevocations,
  dataDirectory: string,
): void {
  const root = findOutputRoot(dataDirectory);
  if (!existsSync(root)) {
    makeDirectories(root);
    inheritOwner(root);
  }
  const record = openRecord([root]);
  const saved = new Set(record.read().map(change => JSON.stringify(change)));
  const unsaved = rights.filter(change => !saved.has(JSON.stringify(change)));
  if (unsaved.length > 0) record.append(unsaved);
  addRevocations(root, certificates);
  [accessRecordFile(root), revocationFile(root)].filter(existsSync).forEach(inheritOwner);
}

/** Says which revoked access stays revoked in the new cluster, and which is valid again. */
export function describeRestoredAccess(
  { states, clock }: Pick<ReplicatedState, 'states' | 'clock'>,
  { clusterId = '', laterRevocations }: Pick<PointHeader, 'clusterId' | 'laterRevocations'>,
  { security }: Pick<LoadedConfiguration, 'security'>,
  dataDirectory: string,
): string[] {
  const auth = getAuthState(states);
  if (auth.users.size === 0) return [];
  const root = findOutputRoot(dataDirectory);
  const directories = security === undefined ? [root] : [security.tls, root];
  const recorded = openRecord(directories).read();
  const revoked = listRevokedRights([...recorded, ...(laterRevocations?.rights ?? [])], clusterId);
  const count = [...listRights(auth, 0).keys()].filter(right => revoked.has(right)).length;
  const since = formatTime(laterRevocations?.untilMs ?? clock.wallMs);
  const describeLack = (subject: string, file: string, commands: string): string =>
    `any ${subject} revoked after ${since} are valid again, unless another server has a record of ` +
    `them. Before you start the cluster, copy an old server's ${basename(file)} to ${file}. ` +
    `If there is none, review ${commands}, and repeat those revocations`;
  const [directory = root] = directories;
  const lists = '"gossip-raft token list", "user list" and "role list"';
  return [
    count > 0 &&
      `later revocations of tokens, users and grants that the leader repeats before it serves: ${count}`,
    listRevokedRights(recorded, clusterId).size === 0 &&
      describeLack('tokens, users and grants', accessRecordFile(directory), lists),
    !directories.map(revocationFile).some(existsSync) &&
      describeLack('certificates', revocationFile(directory), '"gossip-raft tls status"'),
    'newer tokens do not work; "gossip-raft token recover SERVER" creates an admin token',
  ].filter(warning => warning !== false);
}

const findOutputRoot = (dataDirectory: string): string =>
  resolveOutputRoot(dirname(dataDirectory), basename(dataDirectory));

const openRecord = (directories: readonly string[]): AccessRecord =>
  new AccessRecord(
    () => directories,
    warning => printWarnings([warning]),
  );

export function printWarnings(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
}
