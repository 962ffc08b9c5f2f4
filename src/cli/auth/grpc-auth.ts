import { fetchKnownCertificates, toCertificateStatus } from '../../api/auth/certificate-status.ts';
import { planRevocation } from '../../api/auth/plan-revocation.ts';
import { fetchTokens } from '../../api/auth/token-list.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { formatGrant } from '../../machines/auth/grant.ts';
import { authLimits } from '../../machines/auth/state.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { parseRevocationTarget } from '../../security/revocable-certificate.ts';
import { createToken, parseToken, type TokenDigest } from '../../security/token.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { submitOperation } from '../support/run-operation.ts';
import { runQuery } from '../support/run-query.ts';
import type { AuthBackend, Caller, NewToken } from './auth-backend.ts';

/** Users, roles and tokens, reached through the servers' gRPC ports. */
export const createGrpcAuth = (client: ClusterClient, callerToken: string): AuthBackend => ({
  commit: change => commit(client, change),
  createToken: request =>
    registerToken(client, digest => ({ op: 'auth.createToken', ...digest, ...request })),
  async listUsers() {
    const { users } = await runQuery(client, 'auth.users', {});
    return users.map(({ name, roles, createdAtMs }) => ({
      name,
      roles,
      created_at: formatTime(createdAtMs),
    }));
  },
  async listRoles() {
    const { roles } = await runQuery(client, 'auth.roles', {});
    return roles.map(({ name, isBuiltIn, grants }) => ({
      name,
      built_in: isBuiltIn,
      grants: grants.map(formatGrant),
    }));
  },
  listTokens: async user => (await fetchTokens(client, user, commandTimeoutMs)).tokens,
  listCertificates: async () =>
    toCertificateStatus(await fetchKnownCertificates(client, commandTimeoutMs)),
  async revokeCertificate(certificate, force) {
    const target = parseRevocationTarget(certificate, client.credentials?.current.tls?.ca);
    const known = await fetchKnownCertificates(client, commandTimeoutMs);
    const operation = planRevocation(known, { ...target, force });
    await commit(client, operation);
    return operation;
  },
  getCaller: () => getCaller(client, parseToken(callerToken)?.id ?? ''),
  async listAuditRecords(after) {
    const input = { after, limit: authLimits.auditRecords };
    const { records } = await runQuery(client, 'auth.audit', input);
    return records.map(({ atMs, ...record }) => ({ ...record, at: formatTime(atMs) }));
  },
});

/** Generates a token, and commits the operation that registers its hash. */
export async function registerToken(
  client: ClusterClient,
  toOperation: (digest: TokenDigest) => Operation,
): Promise<NewToken> {
  const { token, id, hash } = createToken();
  await commit(client, toOperation({ id, hash }));
  return { id, token };
}

/** Throws if the operation aborts. Its abort reason is an error code followed by a message. */
async function commit(client: ClusterClient, operation: Operation): Promise<void> {
  const result = await submitOperation(client, operation);
  if (result.type === 'aborted') throw new StartupError(result.reason.replace(/^\w+ /, ''));
}

async function getCaller(client: ClusterClient, id: string): Promise<Caller> {
  const { found } = await runQuery(client, 'auth.whoami', { id });
  if (found === undefined) throw new StartupError(`token ${id} is revoked`);
  const { user, roles, grants, expiresAtMs } = found;
  const expiresAt = formatOptionalTime(expiresAtMs);
  return { id, user, roles, grants: grants.map(formatGrant), expires_at: expiresAt };
}

const formatTime = (wallMs: number): string => new Date(wallMs).toISOString();

const formatOptionalTime = (wallMs: number | undefined): string | null =>
  wallMs === undefined ? null : formatTime(wallMs);
