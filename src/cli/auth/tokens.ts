import { rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ClusterClient } from '../../client/cluster-client.ts';
import { listSeedServers } from '../../client/create-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { invalidServerNameMessage, serverNamePattern } from '../../common/server-name.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { formatGrant } from '../../machines/auth/grant.ts';
import { createToken, parseToken, type TokenDigest } from '../../security/token.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printNotice, printResult } from '../support/print.ts';
import { commandTimeoutMs } from '../support/with-client.ts';
import {
  commitAuthChange,
  formatTime,
  leaseReadOptions,
  requireSecurity,
  withUserClient,
} from './requests.ts';
import { formatGrants } from './users.ts';

type IssueOptions = ClientOptions & { readonly out?: string };

/** `gossip-raft token create USER`: issues a new token for the user. */
export const createUserToken = (
  user: string,
  {
    label = '',
    ttl: ttlMs,
    ...options
  }: IssueOptions & { readonly label?: string; readonly ttl?: number },
): Promise<void> =>
  withUserClient(options, client =>
    issueToken(user, options, digest =>
      commitAuthChange(client, { op: 'auth.createToken', ...digest, user, label, ttlMs }),
    ),
  );

/**
 * `gossip-raft token recover SERVER`: issues a new admin token, authenticating with the server's
 * certificate. Existing tokens stay valid, including a lost admin token.
 */
export async function recoverAdminToken(name: string, options: IssueOptions): Promise<void> {
  if (!serverNamePattern.test(name))
    throw new StartupError(`${invalidServerNameMessage}, got "${name}"`);
  const configuration = loadConfiguration(resolve(options.config));
  // Force TLS. In security mode `accept`, a client without a token would connect in plaintext and
  // never present the server's certificate.
  const security = { ...requireSecurity(configuration), mode: 'require' } as const;
  const client = new ClusterClient({
    connectsAtOnce: false,
    clusterName: configuration.clusterName,
    servers: listSeedServers(configuration),
    pendingMaxBytes: configuration.limits.uncommittedMaxBytes,
    stallMs: configuration.timing.electionMs,
    security: { security, identity: { kind: 'server', name } },
  });
  const registerToken = (digest: TokenDigest) =>
    commitAuthChange(client, { op: 'auth.recover', ...digest });
  await issueToken('admin', options, registerToken).finally(() => client.close());
  process.stderr.write(
    'the lost token is still valid; see "token list admin" and "token revoke ID"\n',
  );
}

export const revokeToken = (id: string, options: ClientOptions): Promise<void> =>
  withUserClient(options, async client => {
    await commitAuthChange(client, { op: 'auth.revokeToken', id });
    printResult(options, { id, revoked: true }, `revoked token ${id}`);
  });

export const listTokens = (user: string | undefined, options: ClientOptions): Promise<void> =>
  withUserClient(options, async client => {
    const { answer } = await client.query(
      'auth.tokens',
      { user },
      leaseReadOptions,
      commandTimeoutMs,
    );
    if (answer.tokens.length === 0) {
      const { users } = (await client.query('auth.users', {}, leaseReadOptions, commandTimeoutMs))
        .answer;
      if (!users.some(({ name }) => name === user))
        throw new StartupError(`there is no user ${user}`);
    }
    for (const token of answer.tokens.toSorted((a, b) => a.createdAtMs - b.createdAtMs)) {
      const status = formatTokenStatus(token.expiresAtMs, token.revokedAtMs);
      const body = {
        id: token.id,
        user: token.user,
        label: token.label,
        created_at: formatTime(token.createdAtMs),
        expires_at: formatOptionalTime(token.expiresAtMs),
        revoked_at: formatOptionalTime(token.revokedAtMs),
      };
      printResult(
        options,
        body,
        formatRow(body.id, body.user, body.created_at, status, body.label),
      );
    }
  });

/** `gossip-raft whoami`: prints the identity behind the caller's token. */
export const showOwnToken = (options: ClientOptions): Promise<void> =>
  withUserClient(options, async (client, token) => {
    const id = parseToken(token)?.id ?? '';
    const { found } = (
      await client.query('auth.whoami', { id }, leaseReadOptions, commandTimeoutMs)
    ).answer;
    if (found === undefined) throw new StartupError(`token ${id} is revoked`);
    const { user, roles, grants, expiresAtMs } = found;
    const tokenBody = { id, expires_at: formatOptionalTime(expiresAtMs) };
    printResult(options, { user, token: tokenBody, roles, grants: grants.map(formatGrant) }, [
      formatRow('user', user),
      formatRow('token', id, formatTokenStatus(expiresAtMs)),
      formatRow('roles', roles.join(' ') || '-'),
      formatRow('grants', formatGrants(grants)),
    ]);
  });

const formatOptionalTime = (wallMs: number | undefined): string | null =>
  wallMs === undefined ? null : formatTime(wallMs);

function formatTokenStatus(expiresAtMs: number | undefined, revokedAtMs?: number): string {
  if (revokedAtMs !== undefined) return `revoked ${formatTime(revokedAtMs)}`;
  if (expiresAtMs === undefined) return 'valid';
  return `${Date.now() < expiresAtMs ? 'valid until' : 'expired'} ${formatTime(expiresAtMs)}`;
}

/**
 * Generates a token and registers its hash with the cluster. The token file, if requested, is
 * written first, so that an unwritable path leaves the cluster unchanged.
 */
async function issueToken(
  user: string,
  options: IssueOptions,
  register: (digest: TokenDigest) => Promise<void>,
): Promise<void> {
  const { out: file } = options;
  const { token, id, hash } = createToken();
  if (file !== undefined) writeTokenFile(file, token);
  try {
    await register({ id, hash });
  } catch (error) {
    if (file !== undefined) rmSync(file, { force: true });
    throw error;
  }
  if (file === undefined) printResult(options, { id, user, token }, token);
  else printResult(options, { id, user, file });
  const locationSuffix = file === undefined ? '; it cannot be shown again' : ` in ${file}`;
  printNotice(`created token ${id} for ${user}${locationSuffix}`);
}

function writeTokenFile(file: string, token: string): void {
  try {
    writeFileSync(file, `${token}\n`, { flag: 'wx', mode: 0o600, flush: true });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const reason = code === 'EEXIST' ? 'already exists' : `cannot be written (${code})`;
    throw new StartupError(`${file} ${reason}; no token was created`, { cause });
  }
}
