import { findAddressError, normalizeAddress } from '../../common/addresses.ts';
import { serverName } from '../../common/server-name.ts';
import type { MemberChange } from '../../common/types.ts';
import type {
  MemberChange as WireChange,
  MemberChange__Output as WireChangeRead,
} from '../generated/gossipraft/MemberChange.ts';
import { MalformedMessage, requireName } from './validate.ts';

export function writeMemberChange(change: MemberChange): WireChange {
  const { id } = change;
  switch (change.type) {
    case 'put':
      return { id, putAddress: normalizeAddress(change.address) };
    case 'remove':
      return { id, remove: true };
    case 'replace':
      return { id, replaceDirectoryId: change.directoryId };
  }
}

export function readMemberChange(wire: WireChangeRead): MemberChange {
  const id = parseServerName(wire.id);
  if (wire.change === 'putAddress') {
    const address = wire.putAddress ?? '';
    const problem = findAddressError(address);
    if (problem !== undefined) throw new MalformedMessage(`${id}: ${problem}`);
    return { type: 'put', id, address: normalizeAddress(address) };
  }
  if (wire.change === 'remove' && wire.remove === true) return { type: 'remove', id };
  if (wire.change !== 'replaceDirectoryId') {
    throw new MalformedMessage(`${id}: unknown type of membership change`);
  }
  const directoryId = requireName<MemberDirectory>(
    wire.replaceDirectoryId ?? '',
    'replaceDirectoryId',
  );
  return { type: 'replace', id, directoryId };
}

type MemberDirectory = Extract<MemberChange, { type: 'replace' }>['directoryId'];

function parseServerName(text: string): MemberChange['id'] {
  if (serverName.test(text)) return text as MemberChange['id'];
  throw new MalformedMessage(
    'expected a server name of letters, digits, ".", "_", "-", got ' +
      JSON.stringify(text.slice(0, 64)),
  );
}
