import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ClusterClient } from '../../client/cluster-client.ts';
import { listSeedServers } from '../../client/create-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { rmSync } from '../../common/platform/held-files.ts';
import { createPrivateFile } from '../../common/platform/private-files.ts';
import { invalidServerNameMessage, serverNamePattern } from '../../common/server-name.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { createToken } from '../../security/token.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printNotice, printResult } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { fetchUsers, formatGrants } from './users.ts';
import { requireSecurity, withAuth } from './with-auth.ts';

type NewToken = { readonly id: string; readonly token: string };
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
  withAuth(options, api =>
    issueToken(user, { ...options, ttlMs }, () =>
      api.call(
        'POST /v1/auth/tokens',
        { body: { user, label, ttlMs }, expects: 'token' },
        { isRepeatable: false },
      ),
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
  const { token, id, hash } = createToken();
  const create = () =>
    runOperation(client, { op: 'auth.recover', id, hash }).then(() => ({ id, token }));
  await issueToken('admin', options, create).finally(() => client.close());
  process.stderr.write(
    'the lost token is still valid; see "token list admin" and "token revoke ID"\n',
  );
}

export const revokeToken = (id: string, options: ClientOptions): Promise<void> =>
  withAuth(options, async api => {
    await api.call('DELETE /v1/auth/tokens/{id}', { params: { id } });
    printResult(options, { id, revoked: true }, `revoked token ${id}`);
  });

export const listTokens = (user: string | undefined, options: ClientOptions): Promise<void> =>
  withAuth(options, async api => {
    const { tokens } = await api.call('GET /v1/auth/tokens', {
      query: { user },
      expects: 'tokens',
    });
    if (tokens.length === 0 && !(await fetchUsers(api)).some(({ name }) => name === user))
      throw new StartupError(`there is no user ${user}`);
    const byAge = tokens.toSorted((a, b) => Date.parse(a.created_at) - Date.parse(b.created_at));
    for (const token of byAge) {
      const status = formatTokenStatus(token.expires_at, token.revoked_at);
      const lastUse = token.last_used_at ? `last used ${token.last_used_at}` : '';
      const row = formatRow(token.id, token.user, token.created_at, status, token.label, lastUse);
      printResult(options, token, row);
    }
  });

/** `gossip-raft whoami`: prints the identity behind the caller's token. */
export const showOwnToken = (options: ClientOptions): Promise<void> =>
  withAuth(options, async api => {
    const {
      id,
      user,
      roles,
      grants,
      expires_at: expiresAt,
    } = await api.call('GET /v1/auth/whoami', { expects: 'grants' });
    printResult(options, { user, token: { id, expires_at: expiresAt }, roles, grants }, [
      formatRow('user', user),
      formatRow('token', id, formatTokenStatus(expiresAt, null)),
      formatRow('roles', roles.join(' ') || '-'),
      formatRow('grants', formatGrants(grants)),
    ]);
  });

function formatTokenStatus(expiresAt: string | null, revokedAt: string | null): string {
  if (revokedAt !== null) return `revoked ${revokedAt}`;
  if (expiresAt === null) return 'valid';
  return `${Date.now() < Date.parse(expiresAt) ? 'valid until' : 'expired'} ${expiresAt}`;
}

/**
 * Creates a token and prints it. The token file, if requested, is created first, so that an
 * unwritable path leaves the cluster unchanged.
 */
async function issueToken(
  user: string,
  options: IssueOptions & { readonly ttlMs?: number | undefined },
  create: () => Promise<NewToken>,
): Promise<void> {
  const { out: file } = options;
  if (file !== undefined) reserveTokenFile(file);
  const { id, token } = await create().catch((error: unknown) => {
    if (file !== undefined) rmSync(file, { force: true });
    throw error;
  });
  if (file === undefined) printResult(options, { id, user, token }, token);
  else {
    writeFileSync(file, `${token}\n`, { flag: 'r+', flush: true });
    printResult(options, { id, user, file });
  }
  const locationSuffix = file === undefined ? '; it cannot be shown again' : ` in ${file}`;
  printNotice(`created token ${id} for ${user}${locationSuffix}`);
  if (options.ttlMs !== undefined)
    printNotice(`it expires at about ${new Date(Date.now() + options.ttlMs).toISOString()}`);
}

/** Writes an empty line, which the token overwrites, so that a full disk is noticed now. */
function reserveTokenFile(file: string): void {
  try {
    createPrivateFile(file, '\n');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const reason = code === 'EEXIST' ? 'already exists' : `cannot be written (${code})`;
    throw new StartupError(`${file} ${reason}; no token was created`, { cause });
  }
}
