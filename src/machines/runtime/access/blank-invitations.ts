import { ByteReader } from '../../../common/codec/byte-reader.ts';
import { asBuffer, type ByteString } from '../../../common/codec/byte-string.ts';
import { encode } from '../../../common/codec/codec.ts';
import { count } from '../../../common/codec/codecs.ts';
import type { Steps } from '../../../common/steps.ts';
import { getAuthState, listValues } from '../../auth/state.ts';
import { decodeCommandInSteps } from '../command.ts';
import { isLegacyCommand } from '../legacy/old-command.ts';
import type { Operation } from '../registry.ts';
import type { ReplicatedState } from '../state-types.ts';
import { operationCodec } from '../transaction.ts';

/*
 * An invitation holds a server's encrypted private key, which no backup may contain. A continuous
 * backup cannot omit invitations, because their names and sizes affect later entries. It gets them
 * with zeros in place of the key, and a restore drops them.
 */

const blank = <Invitation extends { readonly sealed: ByteString }>(invitation: Invitation) => ({
  ...invitation,
  sealed: '\0'.repeat(invitation.sealed.length) as ByteString,
});

const sample = { op: 'auth.invite', name: 'n', proofHash: '0', sealed: '', ttlMs: 1 } as Operation;
/** Every encoded invitation starts with these bytes, so most entries need not be decoded. */
const operationCode = encode(count(), new ByteReader(encode(operationCodec, sample)).count());

export function blankInvitationsInState(state: ReplicatedState): ReplicatedState {
  const auth = getAuthState(state.states);
  const invitations = listValues(auth.invitations).reduce(
    (table, invitation) => table.with(invitation.name, blank(invitation)),
    auth.invitations,
  );
  return { ...state, states: { ...state.states, auth: { ...auth, invitations } } };
}

/** Returns a log entry's payload, or a blanked copy if it creates invitations. */
export function* blankInvitationsInEntry(payload: Uint8Array): Steps<Uint8Array> {
  if (!asBuffer(payload).includes(operationCode) || isLegacyCommand(payload)) return payload;
  yield;
  const command = yield* decodeCommandInSteps(payload);
  const invitations = (command.type === 'transact' ? command.items : [])
    .flatMap(({ transaction }) => [...transaction.success, ...transaction.failure])
    .filter(operation => operation.op === 'auth.invite');
  if (invitations.length === 0) return payload;
  const copy = Buffer.from(payload);
  let offset = 0;
  for (const invitation of invitations) {
    offset = copy.indexOf(encode(operationCodec, invitation), offset);
    offset += encode(operationCodec, blank(invitation)).copy(copy, offset);
    yield;
  }
  return copy;
}
