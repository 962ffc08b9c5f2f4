import { flag } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { operation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { requireAtMost, requireUser } from './invariants.ts';
import { needsAdmin } from './permissions.ts';
import {
  authLimits,
  authSlot,
  estimateRightsChange,
  hashCodec,
  passwordFields,
  updateAuth,
} from './state.ts';
import { addToken, revokeToken } from './tokens.ts';
import { addUser } from './users.ts';

/**
 * Gives a user a password, and revokes the token of its previous one. The sender derives a token
 * from the password and the salt, and sends only that token's ID and hash.
 */
export const setPassword = operation({
  code: 19,
  since: featureLevels.etcdUsers,
  input: {
    ...passwordFields,
    hash: hashCodec,
    /** Whether to add the user, without roles. */
    addsUser: flag,
  },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { user, id, salt, hash, addsUser }) => {
    if (addsUser) addUser.apply(draft, { name: user, roles: [] });
    requireUser(draft, user);
    const previous = draft.get(authSlot).passwords.get(user);
    // Add before revoking, so that the last admin can change its own password.
    addToken(draft, { id, hash, user, label: 'password', expiresAtMs: undefined });
    if (previous !== undefined) revokeToken.apply(draft, previous);
    const { tokens, passwords } = draft.get(authSlot);
    // A replacement adds no valid token, and must be possible when the table is full.
    if (previous === undefined)
      requireAtMost(draft, tokens.size, authLimits.tokens, 'valid tokens');
    updateAuth(draft, { passwords: passwords.with(user, { user, id, salt }) });
    return {};
  },
  text: ({ user, id, addsUser }) =>
    `AUTH SET_PASSWORD ${quoteToken(id)} ${quoteToken(user)}${addsUser ? ' NEW_USER' : ''}`,
});
