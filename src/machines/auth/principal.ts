import { fields, oneOf, text } from '../../common/codec/codecs.ts';

/** The verified identity behind a request. It holds no secret, because it is written to the log. */
export type Principal =
  | { readonly kind: 'token'; readonly id: string }
  /** The identity in a certificate. */
  | { readonly kind: 'user' | 'server' | 'gateway'; readonly name: string }
  /** A caller without credentials, admitted because the security mode is not `require`. */
  | { readonly kind: 'anonymous' };

export const tokenIdCodec = text({ min: 1, max: 32 });
export const identityNameCodec = text({ min: 1, max: 256 });
const namedPrincipalCodec = fields({ name: identityNameCodec });

export const principalCodec = oneOf<Principal>('kind', {
  anonymous: { code: 0, shape: fields({}) },
  token: { code: 1, shape: fields({ id: tokenIdCodec }) },
  user: { code: 2, shape: namedPrincipalCodec },
  server: { code: 3, shape: namedPrincipalCodec },
  gateway: { code: 4, shape: namedPrincipalCodec },
});

/**
 * Why a request is denied. A denial during apply is cached as the transaction's result, so
 * rewording `detail` requires a new feature level.
 */
export type Denial = {
  readonly code: 'unauthenticated' | 'permissionDenied';
  readonly detail: string;
  /** The token or the member may have been added without this server knowing it yet. */
  readonly mayBeStale?: true;
};

/** Formats a denial as the reason of an aborted transaction. */
export const formatDenial = ({ code, detail }: Denial): string => `${code} ${detail}`;

/** Returns the denial that aborted a transaction, or undefined if it had another reason. */
export function parseDenial(reason: string): Denial | undefined {
  const [code] = reason.split(' ', 1);
  if (code !== 'unauthenticated' && code !== 'permissionDenied') return undefined;
  return { code, detail: reason.slice(code.length + 1) };
}
