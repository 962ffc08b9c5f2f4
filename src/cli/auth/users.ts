import { quoteToken } from '../../common/tokenize.ts';
import { formatGrant, type Grant } from '../../machines/auth/grant.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, printResult } from '../support/print.ts';
import { commandTimeoutMs } from '../support/with-client.ts';
import { commitAuthChange, formatTime, leaseReadOptions, withUserClient } from './requests.ts';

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
  withUserClient(options, async client => {
    const { answer } = await client.query('auth.users', {}, leaseReadOptions, commandTimeoutMs);
    for (const { name, roles, createdAtMs } of answer.users) {
      const createdAt = formatTime(createdAtMs);
      const row = formatRow(name, roles.join(' ') || '-', createdAt);
      printResult(options, { name, roles, created_at: createdAt }, row);
    }
  });

export const putRole = (name: string, grants: readonly Grant[], options: ClientOptions) =>
  commitAndPrint(
    { op: 'auth.putRole', name, grants },
    `role ${name}: ${formatGrants(grants)}`,
    options,
  );

export const changeRole = (
  { name, add = [], remove = [] }: ListChange<Grant>,
  options: ClientOptions,
) => commitAndPrint({ op: 'auth.changeRole', name, add, remove }, `updated role ${name}`, options);

export const removeRole = (name: string, options: ClientOptions) =>
  commitAndPrint({ op: 'auth.removeRole', name }, `removed role ${name}`, options);

export const listRoles = (options: ClientOptions) =>
  withUserClient(options, async client => {
    const { answer } = await client.query('auth.roles', {}, leaseReadOptions, commandTimeoutMs);
    for (const { name, grants, isBuiltIn } of answer.roles) {
      const row = formatRow(name, isBuiltIn ? 'built-in' : 'custom', formatGrants(grants));
      printResult(options, { name, built_in: isBuiltIn, grants: grants.map(formatGrant) }, row);
    }
  });

export const formatGrants = (grants: readonly Grant[]): string =>
  grants.map(grant => quoteToken(formatGrant(grant))).join(' ') || '-';

const commitAndPrint = (
  operation: Operation & { readonly name: string },
  message: string,
  options: ClientOptions,
): Promise<void> =>
  withUserClient(options, async client => {
    await commitAuthChange(client, operation);
    printResult(options, { name: operation.name, message }, message);
  });
