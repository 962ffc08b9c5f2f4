import { decode, encode } from '../../../common/codec/codec.ts';
import { bytes, count, fields, list } from '../../../common/codec/codecs.ts';
import { jobsPerClaimMax } from '../../jobs/limits.ts';
import { type ClaimRequest, claimRequestCodec } from '../../jobs/operations/worker-operations.ts';

/** It must differ from all command codes in command.ts, and from those of the other envelopes. */
const envelopeCode = 24;

const envelopeCodec = fields({
  code: count(),
  claims: list(claimRequestCodec, { max: jobsPerClaimMax }),
  command: bytes(),
});

export const hasClaims = (payload: Uint8Array): boolean => payload[0] === envelopeCode;

/**
 * Wraps an encoded `transact` command, outside its other envelopes, with the claim requests of
 * waiting workers. They are applied after its transactions. Requires feature level 13.
 */
export const addClaims = (command: Uint8Array, claims: readonly ClaimRequest[]): Buffer =>
  encode(envelopeCodec, { code: envelopeCode, claims, command });

/** Splits a payload from `addClaims`. Throws `MalformedBytes`. */
export const readClaims = (
  payload: Uint8Array,
): { readonly claims: readonly ClaimRequest[]; readonly command: Uint8Array } =>
  decode(envelopeCodec, payload);
