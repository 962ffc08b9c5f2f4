import { count, flag } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { operation, type TimerRule, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { requireAtMost } from './invariants.ts';
import { needsAdmin, needsAdminOrServer } from './permissions.ts';
import {
  type AuthState,
  authLimits,
  authSlot,
  invitationFields,
  listValues,
  updateAuth,
} from './state.ts';

/** Stores a new server's encrypted credentials. Replaces an earlier invitation for that name. */
export const createInvitation = operation({
  code: 14,
  since: featureLevels.auth,
  input: { ...invitationFields, ttlMs: count({ min: 1, max: authLimits.invitationTtlMs }) },
  output: { expiresAtMs: count() },
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { name, proofHash, sealed, ttlMs }) => {
    const expiresAtMs = draft.at.wallMs + ttlMs;
    const invitation = { name, proofHash, sealed, expiresAtMs };
    const invitations = draft.get(authSlot).invitations.with(name, invitation);
    requireAtMost(draft, invitations.size, authLimits.invitations, 'open invitations');
    updateAuth(draft, { invitations });
    return { expiresAtMs };
  },
  text: ({ name, ttlMs }) => `AUTH INVITE ${quoteToken(name)} TTL ${ttlMs}`,
});

export const removeInvitation = operation({
  code: 15,
  since: featureLevels.auth,
  input: { name: invitationFields.name },
  output: { existed: flag },
  permission: needsAdminOrServer,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { name }) => {
    const { invitations } = draft.get(authSlot);
    updateAuth(draft, { invitations: invitations.without(name) });
    return { existed: invitations.has(name) };
  },
  text: ({ name }) => `AUTH REMOVE_INVITATION ${quoteToken(name)}`,
});

/** Deletes invitations when they expire by the leader's wall clock. */
export const invitationExpiry: TimerRule<AuthState> = {
  nextMs: ({ invitations }, { nowMs, wallMs }) => {
    if (invitations.size === 0) return undefined;
    const earliestExpiryMs = Math.min(
      ...listValues(invitations).map(({ expiresAtMs }) => expiresAtMs),
    );
    return nowMs + earliestExpiryMs - wallMs;
  },
  fire: (draft, limit) => {
    const { invitations } = draft.get(authSlot);
    const expiredInvitations = listValues(invitations)
      .filter(({ expiresAtMs }) => expiresAtMs <= draft.at.wallMs)
      .slice(0, limit);
    updateAuth(draft, {
      invitations: invitations.withoutAll(expiredInvitations.map(({ name }) => name)),
    });
    return expiredInvitations.length;
  },
};
