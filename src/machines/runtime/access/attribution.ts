import { decode, encode, requireWellFormed } from '../../../common/codec/codec.ts';
import { bytes, count, fields, list, optional } from '../../../common/codec/codecs.ts';
import { type Principal, principalCodec } from '../../auth/principal.ts';
import { ownerCodec } from '../../auth/state.ts';

/** The identities that the leader verified for a client's command. */
export type Attribution = {
  /**
   * The owner ID (see `getOwnerId`) of the client that sent the command; undefined if the client is
   * anonymous.
   */
  readonly owner: string | undefined;
  /**
   * The caller of each transaction. They can differ, because a gateway batches the writes of many
   * users.
   */
  readonly principals: readonly Principal[];
};

/**
 * Type code of a command wrapped with caller identities. It must differ from all command codes in
 * command.ts.
 */
const attributedCommandCode = 6;

const attributedCommandCodec = fields({
  code: count(),
  owner: optional(ownerCodec),
  distinct: list(principalCodec),
  /** For each transaction, the index of its caller in the deduplicated list `distinct`. */
  indexes: list(count()),
  command: bytes(),
});

export const isAttributed = (payload: Uint8Array): boolean => payload[0] === attributedCommandCode;

/**
 * Wraps an encoded `transact` or `openSession` command with the verified identities of its callers.
 * Requires feature level 5.
 */
export function attributeCommand(command: Uint8Array, { owner, principals }: Attribution): Buffer {
  const distinctPrincipals: Principal[] = [];
  const indexByKey = new Map<string, number>();
  const principalIndexes = principals.map(principal => {
    const key = principal.kind === 'token' ? `#${principal.id}` : JSON.stringify(principal);
    const index = indexByKey.get(key) ?? distinctPrincipals.push(principal) - 1;
    indexByKey.set(key, index);
    return index;
  });
  return encode(attributedCommandCodec, {
    code: attributedCommandCode,
    owner,
    distinct: distinctPrincipals,
    indexes: principalIndexes,
    command,
  });
}

/**
 * Splits a payload from `attributeCommand` into the caller identities and the inner command. Throws
 * `MalformedBytes`.
 */
export function readAttribution(
  payload: Uint8Array,
): Attribution & { readonly command: Uint8Array } {
  const {
    owner,
    distinct: distinctPrincipals,
    indexes: principalIndexes,
    command,
  } = decode(attributedCommandCodec, payload);
  const principals = principalIndexes.map(index => {
    requireWellFormed(index < distinctPrincipals.length, 'principal index out of range');
    return distinctPrincipals[index] as Principal;
  });
  return { owner, principals, command };
}
