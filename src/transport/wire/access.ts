import { Metadata, type StatusObject, status } from '@grpc/grpc-js';
import type { PutEntriesRequest } from '../generated/gossipraft/PutEntriesRequest.ts';
import type { Refused, Refused__Output } from '../generated/gossipraft/Refused.ts';
import { MalformedMessage } from './validate.ts';

/**
 * The token of the end client on whose behalf a request is sent. It is empty for an anonymous
 * client, and undefined if the request uses the connection's own identity.
 */
export type ForwardedToken = string | undefined;

/** A user's certificate that a server has verified on its etcd port. */
type ForwardedCertificate = { readonly serial: string; readonly validFromMs: number };

/** Encodes a verified certificate in place of a token. The leader accepts it only from a server. */
export const writeForwardedCertificate = (
  user: string,
  { serial, validFromMs }: ForwardedCertificate,
): string => `certificate ${serial} ${validFromMs} ${user}`;

export function readForwardedCertificate(
  token: string,
): (ForwardedCertificate & { readonly user: string }) | undefined {
  const [, serial, validFrom, user] =
    /^certificate ([0-9a-f]{1,64}) (-?\d{1,15}) (\S{1,256})$/.exec(token) ?? [];
  return serial && user ? { serial, validFromMs: Number(validFrom), user } : undefined;
}

/** The permissions that the Authorize RPC can check. */
export const permissionNames = [
  'authenticated',
  'monitor',
  'admin',
  'services.read',
  'services.deploy',
  'services.exec',
] as const;
export type PermissionName = (typeof permissionNames)[number];

/** Metadata with which the holder of a server certificate limits itself to a gateway's rights. */
export const gatewayMetadataKey = 'gossip-raft-gateway';
/** Trailer that distinguishes a refusal from a transport failure with the same status. */
const refusalMetadataKey = 'gossip-raft-refusal';

const statusByRefusal = new Map<Refused['reason'], status>([
  ['REFUSAL_UNAUTHENTICATED', status.UNAUTHENTICATED],
  ['REFUSAL_PERMISSION_DENIED', status.PERMISSION_DENIED],
]);

/** Whether the refusal is a final decision about the caller's credentials or rights. */
export const isDenial = (refusal: Refused | null | undefined): boolean =>
  statusByRefusal.has(refusal?.reason);

/** Converts an access refusal to the status that ends its call. */
export function writeAccessStatus({ reason, detail = '' }: Refused): StatusObject {
  const metadata = new Metadata();
  metadata.set(refusalMetadataKey, String(reason));
  return { code: statusByRefusal.get(reason) ?? status.UNAVAILABLE, details: detail, metadata };
}

/** Returns the access refusal that ended a call, or undefined for any other error. */
export function readAccessStatus(error: unknown): Refused__Output | undefined {
  const { metadata, details = '' } = (error ?? {}) as Partial<StatusObject>;
  const reason = metadata?.get(refusalMetadataKey)[0] as Refused__Output['reason'] | undefined;
  return (
    reason && {
      reason,
      detail: details,
      retryAfterMs: 0,
      transactions: [],
      violations: [],
      options: [],
    }
  );
}

export const writeToken = (token: ForwardedToken): { token?: string } =>
  token === undefined ? {} : { token };

type TokenFields = Pick<PutEntriesRequest, 'tokens' | 'tokenIndexes'>;

/** Encodes the tokens of a batch of transactions, each distinct token once. */
export function writeTokens(items: readonly { readonly token: ForwardedToken }[]): TokenFields {
  const firstToken = items[0]?.token;
  if (items.every(({ token }) => token === firstToken))
    return firstToken === undefined ? {} : { tokens: [firstToken] };
  const indexByToken = new Map<string, number>();
  const tokenIndexes = items.map(({ token }) => {
    if (token === undefined) return 0;
    const index = indexByToken.get(token) ?? indexByToken.size + 1;
    indexByToken.set(token, index);
    return index;
  });
  return { tokens: [...indexByToken.keys()], tokenIndexes };
}

/** Returns the token of each of `transactionCount` transactions. Throws a MalformedMessage. */
export function readTokens(
  { tokens = [], tokenIndexes = [] }: TokenFields,
  transactionCount: number,
): ForwardedToken[] {
  if (tokenIndexes.length === 0 && tokens.length <= 1)
    return new Array(transactionCount).fill(tokens[0]);
  if (
    tokenIndexes.length !== transactionCount ||
    tokenIndexes.some(index => index > tokens.length)
  ) {
    throw new MalformedMessage(
      `expected ${transactionCount} token indexes from 0 to ${tokens.length}`,
    );
  }
  return tokenIndexes.map(index => tokens[index - 1]);
}
