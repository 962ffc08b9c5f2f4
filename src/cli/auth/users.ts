import type { RouteCall, RouteKey } from '../../api/calls/route-request.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { formatGrant, type Grant } from '../../machines/auth/grant.ts';
import type { ClientOptions } from '../support/access.ts';
import type { Api } from '../support/api.ts';
import { formatRow, printResult } from '../support/print.ts';
import { withAuth } from './with-auth.ts';

/* The `user` and `role` commands. */

type ListChange<Item> = {
  readonly name: string;
  readonly add?: readonly Item[];
  readonly remove?: readonly Item[];
};

export const addUser = (name: string, roles: readonly string[], options: ClientOptions) =>
  change('POST /v1/auth/users', { body: { name, roles } }, options, {
    name,
    message: `added user ${name}`,
  });

export const changeUser = ({ name, ...body }: ListChange<string>, options: ClientOptions) =>
  change('PATCH /v1/auth/users/{name}', { params: { name }, body }, options, {
    name,
    message: `updated user ${name}`,
  });

export const removeUser = (name: string, options: ClientOptions) =>
  change('DELETE /v1/auth/users/{name}', { params: { name } }, options, {
    name,
    message: `removed user ${name} and revoked its tokens`,
  });

export const fetchUsers = async (api: Api) =>
  (await api.call('GET /v1/auth/users', { expects: 'users' })).users;

export const listUsers = (options: ClientOptions) =>
  withAuth(options, async api => {
    for (const user of await fetchUsers(api))
      printResult(
        options,
        user,
        formatRow(user.name, user.roles.join(' ') || '-', user.created_at),
      );
  });

export function putRole(name: string, given: readonly Grant[], options: ClientOptions) {
  const grants = given.map(formatGrant);
  return change('PUT /v1/auth/roles/{name}', { params: { name }, body: { grants } }, options, {
    name,
    message: `role ${name}: ${formatGrants(grants)}`,
  });
}

export function changeRole({ name, add, remove }: ListChange<Grant>, options: ClientOptions) {
  const body = { add: add?.map(formatGrant), remove: remove?.map(formatGrant) };
  return change('PATCH /v1/auth/roles/{name}', { params: { name }, body }, options, {
    name,
    message: `updated role ${name}`,
  });
}

export const removeRole = (name: string, options: ClientOptions) =>
  change('DELETE /v1/auth/roles/{name}', { params: { name } }, options, {
    name,
    message: `removed role ${name}`,
  });

export const listRoles = (options: ClientOptions) =>
  withAuth(options, async api => {
    const { roles } = await api.call('GET /v1/auth/roles', { expects: 'roles' });
    for (const { name, built_in: isBuiltIn, grants } of roles) {
      const row = formatRow(name, isBuiltIn ? 'built-in' : 'custom', formatGrants(grants));
      printResult(options, { name, built_in: isBuiltIn, grants }, row);
    }
  });

export const formatGrants = (grants: readonly string[]): string =>
  grants.map(grant => quoteToken(grant)).join(' ') || '-';

const change = <Key extends RouteKey>(
  key: Key,
  call: RouteCall<Key>,
  options: ClientOptions,
  result: { readonly name: string; readonly message: string },
): Promise<void> =>
  withAuth(options, async api => {
    await api.call(key, call);
    printResult(options, result, result.message);
  });
