import { StartupError } from '../../common/errors/startup-error.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { getAuthState, isTokenValid, listValues } from '../../machines/auth/state.ts';
import type { States } from '../../machines/contract/draft.ts';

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

/**
 * Returns warnings that tokens revoked after this state was saved become valid again when the state
 * is restored.
 */
export function describeRevivedTokens(states: States, since: string): string[] {
  const { users, tokens } = getAuthState(states);
  if (users.size === 0) return [];
  const validTokenCount = listValues(tokens).filter(token =>
    isTokenValid(token, Date.now()),
  ).length;
  return [
    `tokens and rights revoked after ${since} are valid again (valid ` +
      `tokens: ${validTokenCount}); review them with "gossip-raft token list", "user list" and "role list"`,
    'certificates revoked since then stay revoked if every server has the current revoked.jsonl in its TLS directory',
    'newer tokens do not work; "gossip-raft token recover SERVER" creates an admin token',
  ];
}

export function printWarnings(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
}
