import { X509Certificate } from 'node:crypto';
import { requireAnswer } from '../../api/transaction-result.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import {
  type Endpoint,
  formatAddress,
  isSameEndpoint,
  resolveMemberAddress,
} from '../../common/addresses.ts';
import { toByteString } from '../../common/codec/byte-string.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { isInvitedCertificate } from '../../machines/auth/certificates.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import {
  describeCertificate,
  formatCertificates,
  type KeyPair,
} from '../../security/certificates.ts';
import { shouldDialTls } from '../../security/client-tls.ts';
import { readCaBundle } from '../../security/credentials.ts';
import {
  createInvitationSecret,
  deriveProof,
  formatInvitation,
  type Invitation,
  sealJoinFiles,
} from '../../security/invitation.ts';
import { toKeyPairFiles, writeFiles } from '../../security/issuing/write-files.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { printResult } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { withClient } from '../support/with-client.ts';
import {
  buildAllowedHosts,
  formatConfiguration,
  loadSecuredConfiguration,
  readConfigurationText,
  type SecuredConfiguration,
} from './configuration-file.ts';
import { loadAuthority } from './issue.ts';
import { assertValidName, parseServerArgument } from './server-argument.ts';

type InviteOptions = ClientOptions & {
  /** Seconds until the invitation expires. */
  readonly ttl: number;
  readonly nonVoter?: boolean;
  readonly host?: readonly string[];
  readonly caKey?: string;
};

/**
 * `gossip-raft member invite`: creates an invitation with which a new server can join. Nothing but
 * the invitation is printed to stdout, so it can be piped.
 */
export async function inviteMember(server: string, options: InviteOptions): Promise<void> {
  const [name, endpoint] = parseServerArgument(server);
  const configuration = loadSecuredConfiguration(options.config);
  const { clusterName, security, allowedHosts } = configuration;
  if (!shouldDialTls(security.mode)) {
    throw new StartupError(
      `invitations need the mode "connect" or "require", not "${security.mode}"`,
    );
  }
  const identity = { kind: 'server', name } as const;
  const hosts = [endpoint.host, ...allowedHosts, ...(options.host ?? [])];
  const authority = await loadAuthority(security.tls, options.caKey);
  const keyPair = await authority.issue(identity, { hosts });
  await withClient(options, async client => {
    const servers = await listMembers(client, configuration);
    assertNameAndAddressFree(servers, name, endpoint);
    const isNonVoter = options.nonVoter === true || configuration.nodes[name]?.voter === false;
    const secret = createInvitationSecret();
    const sealedFiles = sealJoinFiles(secret, {
      ...keyPair,
      name,
      address: formatAddress(endpoint),
      configuration: deriveConfiguration(
        configuration,
        [...servers, { id: name, ...endpoint, ...(isNonVoter && { voter: false }) }],
        hosts,
      ),
    });
    const expiresAtMs = await storeInvitation(client, keyPair, {
      op: 'auth.invite',
      name,
      proofHash: deriveProof(secret),
      sealed: toByteString(sealedFiles),
      ttlMs: 1000 * options.ttl,
    });
    // Keep a copy in the TLS directory, so that a later CA rotation reissues this certificate too.
    writeFiles(toKeyPairFiles(security.tls, identity, keyPair));
    const ca = formatCertificates(readCaBundle(security.tls));
    // Only a voter can lead, and the line must stay short enough to paste.
    const voters = servers.filter(({ voter }) => voter !== false);
    const invitation = formatInvitation({ clusterName, servers: voters, ca, secret });
    const expiresAt = new Date(expiresAtMs).toISOString();
    printResult(options, { name, invitation, expires_at: expiresAt }, invitation);
    process.stderr.write(
      `Keep this invitation secret. Before ${expiresAt}, run ` +
        `"gossip-raft join --dir DIR" on ${endpoint.host} and paste it.\n`,
    );
  });
}

/**
 * Stores the invitation with the serial number of its certificate, so that the leader can revoke it
 * even if the server never starts. Revokes the certificates of earlier invitations for that name.
 * Resolves with the time at which the invitation expires.
 */
async function storeInvitation(
  client: ClusterClient,
  { cert }: KeyPair,
  invitation: Extract<Operation, { op: 'auth.invite' }>,
): Promise<number> {
  const { name } = invitation;
  const { serial, expiresAtMs } = describeCertificate(new X509Certificate(cert));
  const read = { consistency: 'quorum' } as const;
  const { answer } = await client.query('auth.certificates', {}, read, commandTimeoutMs);
  const revocations = answer.certificates
    .filter(record => record.name === name && isInvitedCertificate(record))
    .map(
      ({ member, isRevoked, ...fields }) => ({ op: 'auth.revokeCertificate', ...fields }) as const,
    );
  const success: Operation[] = [
    invitation,
    { op: 'auth.registerCertificate', serial, name, expiresAtMs, member: undefined },
    ...revocations,
  ];
  const transaction = { compare: [], success, failure: [] };
  const { result } = await client.transact(transaction, { timeoutMs: commandTimeoutMs });
  return requireAnswer(invitation.op, result).expiresAtMs;
}

/** `gossip-raft member uninvite`: cancels a server's invitation to join the cluster. */
export async function cancelInvitation(name: string, options: ClientOptions): Promise<void> {
  assertValidName(name);
  await withClient(options, async client => {
    const { existed } = await runOperation(client, { op: 'auth.removeInvitation', name });
    if (!existed) throw new StartupError(`there is no open invitation for ${name}`);
    printResult(options, { name, cancelled: true }, `cancelled the invitation for ${name}`);
  });
}

async function listMembers(client: ClusterClient, { nodes }: SecuredConfiguration) {
  const { members } = await client.currentConfig(commandTimeoutMs);
  return members.map(member => ({
    id: member.id,
    ...resolveMemberAddress(member, nodes[member.id]),
    ...(member.staysNonVoter === true && { voter: false }),
  }));
}

function assertNameAndAddressFree(
  servers: Invitation['servers'],
  name: string,
  endpoint: Endpoint,
): void {
  if (servers.some(({ id }) => id === name)) {
    throw new StartupError(`${name} is already a member; "tls issue" renews its certificate`);
  }
  const conflictingServer = servers.find(server => isSameEndpoint(server, endpoint));
  if (conflictingServer === undefined) return;
  throw new StartupError(`${formatAddress(endpoint)} is already used by ${conflictingServer.id}`);
}

/**
 * Builds the configuration for the invited server: the operator's settings with the new member
 * list, without paths that exist only on the operator's machine.
 */
function deriveConfiguration(
  configuration: SecuredConfiguration,
  servers: readonly (Invitation['servers'][number] & { readonly voter?: boolean })[],
  hosts: readonly string[],
): string {
  const { mode, adminTokenHash } = configuration.security;
  return formatConfiguration({
    ...JSON.parse(readConfigurationText(configuration)),
    num_nodes: undefined,
    dataDirectory: undefined,
    nodes: Object.fromEntries(
      servers.map(({ id, ...node }) => [
        id,
        {
          ...node,
          zone: configuration.nodes[id]?.zone,
          priority: configuration.nodes[id]?.priority,
        },
      ]),
    ),
    ...buildAllowedHosts(hosts),
    security: { mode, tls: './tls', adminTokenHash },
  });
}
