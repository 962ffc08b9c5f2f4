import { authState } from '../../machines/auth/state.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';

/** Describes what restoring this state means for access control. Empty if it has no users. */
export function listAuthWarnings({ states }: ReplicatedState): readonly string[] {
  if (authState(states).users.size === 0) return [];
  return [
    'tokens, grants and certificates revoked after this state was saved are valid again; ' +
      'review them with "token list"',
    'tokens created later do not work, including the admin.token of a new "init"; ' +
      '"token recover" creates an admin token',
  ];
}
