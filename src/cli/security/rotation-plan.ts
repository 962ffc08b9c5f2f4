import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fetchClusterView } from '../../client/cluster/cluster-view.ts';
import { ClusterClient } from '../../client/cluster-client.ts';
import { listSeedServers } from '../../client/create-client.ts';
import { parseAddress } from '../../common/addresses.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { rmSync } from '../../common/platform/held-files.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { formatIdentity, type Identity, isSharedIdentity } from '../../security/identity.ts';
import type { CertificateAuthority } from '../../security/issuing/certificate-authority.ts';
import { toKeyPairFiles, writeFiles } from '../../security/issuing/write-files.ts';
import { readRevocations } from '../../security/revocation-file.ts';
import { caFile, readPem } from '../../security/tls-files.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import type { SecuredConfiguration } from './configuration-file.ts';
import { listLocalIdentities, readLocalSerial } from './local-certificates.ts';
import { readRotationRecord } from './rotation-record.ts';

/** What the running cluster knows about who may hold a certificate. */
export type ClusterRecords = {
  /** The host of each member, by name. */
  readonly members: ReadonlyMap<string, string | undefined>;
  readonly revokedSerials: readonly string[];
};

export type RotationDecision = {
  readonly identity: Identity;
  /** The serial number of its certificate before the rotation; empty if there was none here. */
  readonly originalSerial: string;
  /** Whether an earlier run of `reissue` wrote its current files. */
  readonly isReissued: boolean;
  /** Set if it gets no new certificate. */
  readonly skipReason: string | undefined;
};

/**
 * Lists all holders of a certificate in the TLS directory. Unless that has a shared certificate, it
 * also lists the configured servers and the members.
 */
export function listIdentities(
  { nodes, security }: SecuredConfiguration,
  members: Iterable<string> = [],
): Identity[] {
  const local = listLocalIdentities(security.tls);
  if (local.some(isSharedIdentity)) return local;
  const localServers = local.filter(({ kind }) => kind === 'server').map(({ name }) => name);
  const servers = new Set([...Object.keys(nodes), ...members, ...localServers]);
  return [
    ...[...servers].map(name => ({ kind: 'server' as const, name })),
    ...local.filter(({ kind }) => kind !== 'server'),
  ];
}

/**
 * Selects who gets a certificate from the new CA. A revocation names one certificate, so a new one
 * would undo it. Without `cluster`, the local files decide.
 */
export function planRotation(
  configuration: SecuredConfiguration,
  cluster: ClusterRecords | undefined,
): RotationDecision[] {
  const { nodes, security } = configuration;
  const revokedSerials = new Set([
    ...readRevocations(security.tls).map(({ serial }) => serial),
    ...(cluster?.revokedSerials ?? []),
  ]);
  const findReason = (identity: Identity, serial: string): string | undefined => {
    const { kind, name } = identity;
    // The servers need a shared certificate even if its predecessor is revoked.
    if (isSharedIdentity(identity)) return undefined;
    if (kind === 'server' && cluster)
      return cluster.members.has(name) ? undefined : 'it is not a member';
    if (kind === 'server' && !Object.hasOwn(nodes, name))
      return 'the configuration does not list it';
    return revokedSerials.has(serial) ? 'its certificate is revoked' : undefined;
  };
  const { reissued } = readRotationRecord(security.tls);
  return listIdentities(configuration, cluster?.members.keys()).map(identity => {
    const serial = readLocalSerial(security.tls, identity) ?? '';
    const earlier = reissued[formatIdentity(identity)];
    const isReissued = earlier?.serial === serial;
    const originalSerial = isReissued ? earlier.replaced : serial;
    const skipReason = findReason(identity, originalSerial) ?? findReason(identity, serial);
    return { identity, originalSerial, isReissued, skipReason };
  });
}

/**
 * Asks the cluster, or returns why that failed. The command has no token, so it uses a temporary
 * gateway certificate from the new CA, which can read the status but no data.
 */
export async function fetchClusterRecords(
  configuration: SecuredConfiguration,
  authority: CertificateAuthority,
): Promise<ClusterRecords | string> {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  let client: ClusterClient | undefined;
  try {
    const identity = { kind: 'gateway', name: 'rotate-ca' } as const;
    writeFiles([
      { path: caFile(directory), content: readPem(caFile(configuration.security.tls)) },
      ...toKeyPairFiles(directory, identity, await authority.issue(identity, { days: 1 })),
    ]);
    client = new ClusterClient({
      connectsAtOnce: false,
      clusterName: configuration.clusterName,
      servers: listSeedServers(configuration),
      pendingMaxBytes: configuration.limits.uncommittedMaxBytes,
      stallMs: configuration.timing.electionMs,
      security: { security: { mode: 'require', tls: directory }, identity },
    });
    return await queryCluster(client);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return error.message;
  } finally {
    client?.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function queryCluster(client: ClusterClient): Promise<ClusterRecords | string> {
  const first = await fetchClusterView(client);
  if (!first.members.some(({ reachable }) => reachable)) return first.reason;
  // This read waits for a leader, without which the membership may be outdated.
  const { answer } = await client.query(
    'auth.revokedSerials',
    {},
    leaseReadOptions,
    commandTimeoutMs,
  );
  const { members } = await client.currentConfig(commandTimeoutMs);
  return {
    members: new Map(members.map(({ id, address }) => [id, parseAddress(address)?.host])),
    revokedSerials: answer.serials,
  };
}
