import { Aborted, type Draft } from '../contract/draft.ts';
import { getRights } from './caller.ts';
import { authNameRuleText, isAuthName } from './grant.ts';
import {
  type AuthState,
  authSlot,
  isTokenValid,
  listValues,
  type TokenRecord,
  type User,
  updateAuth,
} from './state.ts';

/** Applies a change that may remove rights. Aborts if it would leave no valid admin token. */
export function updateRights(draft: Draft, changes: Partial<AuthState>): void {
  const hadAdmin = hasAdmin(draft);
  updateAuth(draft, changes);
  draft.require(
    !hadAdmin || hasAdmin(draft),
    'lastAdmin this would leave no admin with a valid token; create another one first',
  );
}

/** The admin token that the last scan found. Trying it first saves a scan, and changes no result. */
let likelyAdminToken = '';

function hasAdmin(draft: Draft): boolean {
  const state = draft.get(authSlot);
  const isAdmin = (token: TokenRecord): boolean => {
    const user = isTokenValid(token, draft.at.wallMs) ? state.users.get(token.user) : undefined;
    return user !== undefined && getRights(state, user).isAdmin;
  };
  const likely = state.tokens.get(likelyAdminToken);
  if (likely !== undefined && isAdmin(likely)) return true;
  const found = listValues(state.tokens).find(isAdmin);
  likelyAdminToken = found?.id ?? '';
  return found !== undefined;
}

export function requireUser(draft: Draft, name: string): User {
  const user = draft.get(authSlot).users.get(name);
  if (user === undefined) throw new Aborted(`userNotFound there is no user "${name}"`);
  return user;
}

export function requireValidName(draft: Draft, name: string): void {
  draft.require(isAuthName(name), `invalidName a name consists of ${authNameRuleText}`);
}

export function requireAtMost(draft: Draft, count: number, limit: number, items: string): void {
  draft.require(count <= limit, `authLimit the limit is ${limit} ${items}`);
}
