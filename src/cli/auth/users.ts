import { quoteToken } from '../../common/tokenize.ts';
import { formatGrant, type Grant } from '../../machines/auth/grant.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printResult } from '../support/print.ts';
import type { AuthChange } from './auth-backend.ts';
import { withAuth } from './with-auth.ts';

/* The `user` and `role` commands. */

type ListChange<Item> = {
  readonly name: string;
  readonly add?: readonly Item[];
  readonly remove?: readonly Item[];
};

export const addUser = (name: string, roles: readonly string[], options: ClientOptions) =>
  commitAndPrint({ op: 'auth.addUser', name, roles }, `added user ${name}`, options);

export const changeUser = (
  { name, add = [], remove = [] }: ListChange<string>,
  options: ClientOptions,
) => commitAndPrint({ op: 'auth.changeUser', name, add, remove }, `updated user ${name}`, options);

export const removeUser = (name: string, options: ClientOptions) =>
  commitAndPrint(
    { op: 'auth.removeUser', name },
    `removed user ${name} and revoked its tokens`,
    options,
  );

export const listUsers = (options: ClientOptions) =>
  withAuth(options, async backend => {
    for (const user of await backend.listUsers())
      printResult(
        options,
        user,
        formatRow(user.name, user.roles.join(' ') || '-', user.created_at),
      );
  });

export const putRole = (name: string, grants: readonly Grant[], options: ClientOptions) =>
  commitAndPrint(
    { op: 'auth.putRole', name, grants },
    `role ${name}: ${formatGrants(grants.map(formatGrant))}`,
    options,
  );

export const changeRole = (
  { name, add = [], remove = [] }: ListChange<Grant>,
  options: ClientOptions,
) => commitAndPrint({ op: 'auth.changeRole', name, add, remove }, `updated role ${name}`, options);

export const removeRole = (name: string, options: ClientOptions) =>
  commitAndPrint({ op: 'auth.removeRole', name }, `removed role ${name}`, options);

export const listRoles = (options: ClientOptions) =>
  withAuth(options, async backend => {
    for (const { name, built_in: isBuiltIn, grants } of await backend.listRoles()) {
      const row = formatRow(name, isBuiltIn ? 'built-in' : 'custom', formatGrants(grants));
      printResult(options, { name, built_in: isBuiltIn, grants }, row);
    }
  });

export const formatGrants = (grants: readonly string[]): string =>
  grants.map(grant => quoteToken(grant)).join(' ') || '-';

const commitAndPrint = (
  change: AuthChange & { readonly name: string },
  message: string,
  options: ClientOptions,
): Promise<void> =>
  withAuth(options, async backend => {
    await backend.commit(change);
    printResult(options, { name: change.name, message }, message);
  });
