import { isLoopback } from '../common/addresses.ts';
import { type ConnectionEnds, findRemoteUserId } from '../common/platform/socket-owner.ts';
import type { CredentialStore } from './credential-store.ts';
import { formatSecurityChoice } from './listen-check.ts';

/*
 * Services run under the server's account, and every account of a machine can reach loopback.
 * Unless the configuration has `"mode": "off"`, only the *owner*, which is this process's account or
 * root, may therefore control them without credentials. A process that forwards a request checks its
 * caller itself, because the next one sees only the forwarder.
 */

export type CallerConnection = ConnectionEnds & { readonly destroyed?: boolean };

type Operations = readonly { readonly op: string }[];

/** Reading the kernel's table of sockets takes milliseconds. */
const userIds = new WeakMap<CallerConnection, number>();

/** Whether only the owner may send the transaction. */
export const changesServices = (transaction: {
  readonly success: Operations;
  readonly failure: Operations;
}): boolean =>
  transaction.success.some(isServiceOperation) || transaction.failure.some(isServiceOperation);

/**
 * Returns why the other end of the connection may not do what `action` says without credentials, or
 * undefined if it may. Only Linux, which services need, tells the account of a connection.
 */
export function findOwnerError(
  { source }: Pick<CredentialStore, 'source'>,
  connection: CallerConnection,
  action = 'change services or run commands in them',
): string | undefined {
  const mode = source.security?.mode;
  if (mode === 'off' || mode === 'require' || process.platform !== 'linux') return undefined;
  // A caller on another machine has no account here, and a rolling change must not cut it off.
  if (mode !== undefined && !isLoopback(connection.localAddress ?? 'localhost')) return undefined;
  const [ownId, callerId] = [process.geteuid?.(), findUserId(connection)];
  if (callerId === 0 || (callerId !== undefined && callerId === ownId)) return undefined;
  const allowed = ownId === 0 ? 'root' : `user ID ${ownId} and root`;
  const actual = callerId === undefined ? 'no running process' : `user ID ${callerId}`;
  const problem = `only ${allowed} may ${action}, but the connection belongs to ${actual}`;
  return mode === undefined
    ? `without a "security" section, ${problem}. ${formatSecurityChoice(source, 'if you trust every account of this machine')}`
    : `without credentials in security mode "${mode}", ${problem}. Use a token or a certificate`;
}

const isServiceOperation = ({ op }: Operations[number]): boolean => op.startsWith('services.');

function findUserId(connection: CallerConnection): number | undefined {
  // Another process may have reused the ports of a closed connection.
  const userId =
    userIds.get(connection) ?? (connection.destroyed ? undefined : findRemoteUserId(connection));
  if (userId !== undefined) userIds.set(connection, userId);
  return userId;
}
