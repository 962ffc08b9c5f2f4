import { findAddressError, normalizeAddress } from '../../common/addresses.ts';
import { serverNamePattern } from '../../common/server-name.ts';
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
      return {
        id,
        putAddress: normalizeAddress(change.address),
        ...(change.isForced && { isForced: true }),
      };
    case 'remove':
      return { id, remove: true, ...(change.isForced && { isForced: true }) };
    case 'replace':
      return { id, replaceDirectoryId: change.directoryId };
    case 'setVoter':
      return { id, setVoter: change.isVoter };
  }
}

export function readMemberChange(
  wireChange: Omit<WireChangeRead, 'isForced'> & Pick<WireChange, 'isForced'>,
): MemberChange {
  const id = parseServerName(wireChange.id);
  if (wireChange.change === 'putAddress') {
    const address = wireChange.putAddress ?? '';
    const problem = findAddressError(address);
    if (problem !== undefined) throw new MalformedMessage(`${id}: ${problem}`);
    return {
      type: 'put',
      id,
      address: normalizeAddress(address),
      ...(wireChange.isForced && { isForced: true }),
    };
  }
  if (wireChange.change === 'remove' && wireChange.remove === true)
    return { type: 'remove', id, ...(wireChange.isForced && { isForced: true }) };
  if (wireChange.change === 'setVoter')
    return { type: 'setVoter', id, isVoter: wireChange.setVoter === true };
  if (wireChange.change !== 'replaceDirectoryId') {
    throw new MalformedMessage(`${id}: unknown type of membership change`);
  }
  const directoryId = requireName<MemberDirectoryId>(
    wireChange.replaceDirectoryId ?? '',
    'replaceDirectoryId',
  );
  return { type: 'replace', id, directoryId };
}

type MemberDirectoryId = Extract<MemberChange, { type: 'replace' }>['directoryId'];

function parseServerName(text: string): MemberChange['id'] {
  if (serverNamePattern.test(text)) return text as MemberChange['id'];
  throw new MalformedMessage(
    'expected a server name of letters, digits, ".", "_", "-", got ' +
      JSON.stringify(text.slice(0, 64)),
  );
}
