import { count, fields, list, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { requireAtMost, requireUser, updateRights } from './invariants.ts';
import { needsAdmin, needsServer } from './permissions.ts';
import { tokenIdCodec } from './principal.ts';
import {
  authLimits,
  authSlot,
  estimateRightsChange,
  hashCodec,
  isTokenValid,
  listValues,
  nameCodec,
  type TokenRecord,
  tokenFields,
  updateAuth,
} from './state.ts';

/** The client generates the token and sends only its ID and hash. */
const tokenDigestFields = { id: tokenIdCodec, hash: hashCodec };

export const createToken = operation({
  code: 7,
  since: featureLevels.auth,
  input: {
    ...tokenDigestFields,
    user: nameCodec,
    label: tokenFields.label,
    /** Lifetime of the token. If omitted, the token never expires. */
    ttlMs: optional(count({ min: 1, max: authLimits.tokenTtlMs })),
  },
  output: { expiresAtMs: optional(count()) },
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { id, hash, user, label, ttlMs }) => {
    requireUser(draft, user);
    const expiresAtMs = ttlMs === undefined ? undefined : draft.at.wallMs + ttlMs;
    addToken(draft, { id, hash, user, label, expiresAtMs });
    requireAtMost(draft, draft.get(authSlot).tokens.size, authLimits.tokens, 'valid tokens');
    return { expiresAtMs };
  },
  text: ({ id, user, ttlMs }) =>
    `AUTH CREATE_TOKEN ${quoteToken(id)} ${quoteToken(user)}${ttlMs === undefined ? '' : ` TTL ${ttlMs}`}`,
});

export const revokeToken = operation({
  code: 8,
  since: featureLevels.auth,
  input: { id: tokenIdCodec },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { id }) => {
    const { tokens, passwords } = draft.get(authSlot);
    const token = tokens.get(id);
    if (token === undefined) throw new Aborted(`tokenNotFound there is no token ${id}`);
    const { revokedAtMs = draft.at.wallMs } = token;
    updateRights(draft, { tokens: tokens.with(id, { ...token, revokedAtMs }) });
    if (passwords.get(token.user)?.id === id)
      updateAuth(draft, { passwords: passwords.without(token.user) });
    return {};
  },
  text: ({ id }) => `AUTH REVOKE_TOKEN ${quoteToken(id)}`,
});

/**
 * Records when tokens were last used. It is not audited, because it would push admin actions out of
 * the audit trail.
 */
export const recordTokenUse = operation({
  code: 17,
  since: featureLevels.usageRecords,
  input: {
    uses: list(fields({ id: tokenIdCodec, ageMs: count() }), { max: authLimits.tokenUsesPerEntry }),
  },
  output: {},
  permission: needsServer,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: ({ uses }) => uses.length,
  apply: (draft, { uses }) => {
    const { wallMs } = draft.at;
    let { tokens, tokenUses } = draft.get(authSlot);
    for (const { id, ageMs } of uses) {
      if (!tokens.has(id)) continue;
      // Servers report in any order. A time in the future stems from a clock that was since corrected.
      const recordedAtMs = Math.min(tokenUses.get(id)?.atMs ?? 0, wallMs);
      tokenUses = tokenUses.with(id, { id, atMs: Math.max(recordedAtMs, wallMs - ageMs) });
    }
    updateAuth(draft, { tokenUses });
    return {};
  },
  text: ({ uses }) => ['AUTH TOKEN_USE', ...uses.map(({ id }) => quoteToken(id))].join(' '),
});

/**
 * Installs the admin token from the configuration file. It takes effect only once per cluster, so a
 * restart cannot restore the token after it was revoked.
 */
export const bootstrapAdminToken = operation({
  code: 9,
  since: featureLevels.auth,
  input: tokenDigestFields,
  output: {},
  permission: needsServer,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { id, hash }) => {
    const { isBootstrapped, tokens } = draft.get(authSlot);
    draft.require(!isBootstrapped, 'bootstrapped the first admin token was already installed');
    if (!tokens.has(id)) addAdminToken(draft, { id, hash, label: 'bootstrap' });
    updateAuth(draft, { isBootstrapped: true });
    return {};
  },
  text: ({ id }) => `AUTH BOOTSTRAP ${quoteToken(id)}`,
});

/**
 * Adds a token for the user `admin`, to regain access. It ignores the limits on users and tokens,
 * because only an admin could free up space.
 */
export const recoverAdminToken = operation({
  code: 10,
  since: featureLevels.auth,
  input: tokenDigestFields,
  output: {},
  permission: needsServer,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { id, hash }) => {
    addAdminToken(draft, { id, hash, label: 'recovery' });
    return {};
  },
  text: ({ id }) => `AUTH RECOVER ${quoteToken(id)}`,
});

/**
 * Adds a token for the user `admin`. Creates that user if it is missing, and otherwise resets its
 * roles to `admin`.
 */
function addAdminToken(draft: Draft, token: Pick<TokenRecord, 'id' | 'hash' | 'label'>): void {
  const { users } = draft.get(authSlot);
  const name = 'admin';
  const { createdAtMs = draft.at.wallMs, number = draft.nextToken() } = users.get(name) ?? {};
  updateAuth(draft, { users: users.with(name, { name, roles: ['admin'], createdAtMs, number }) });
  addToken(draft, { ...token, user: name, expiresAtMs: undefined });
}

export function addToken(
  draft: Draft,
  token: Omit<TokenRecord, 'createdAtMs' | 'revokedAtMs'>,
): void {
  const { wallMs } = draft.at;
  let { tokens, tokenUses } = draft.get(authSlot);
  draft.require(!tokens.has(token.id), `tokenExists token ${token.id} already exists`);
  if (tokens.size >= authLimits.tokens) {
    const invalidTokens = listValues(tokens).filter(other => !isTokenValid(other, wallMs));
    const ids = invalidTokens.map(({ id }) => id);
    [tokens, tokenUses] = [tokens.withoutAll(ids), tokenUses.withoutAll(ids)];
  }
  const newToken = { ...token, createdAtMs: wallMs, revokedAtMs: undefined };
  updateAuth(draft, { tokens: tokens.with(token.id, newToken), tokenUses });
}
