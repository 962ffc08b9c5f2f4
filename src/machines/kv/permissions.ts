import { type ByteString, endOfKey } from '../../common/codec/byte-string.ts';
import { type Action, needs, type Permission } from '../contract/permission.ts';
import type { KeyBounds } from './reserved.ts';

export const needsKey = (action: Action<'keys'>, key: ByteString): Permission =>
  needs.range(action, key, endOfKey(key));

export const needsRangeRead = ({ start, end }: KeyBounds): Permission =>
  needs.range('read', start, end);

/**
 * Returns the permission needed to write a key range. Requesting the previous values also needs
 * read permission.
 */
export function needsRangeWrite({ start, end }: KeyBounds, wantsPrevious: boolean): Permission {
  const write = needs.range('write', start, end);
  return wantsPrevious ? needs.all([write, needs.range('read', start, end)]) : write;
}

/** Adds the right to attach to `lease`, if there is one. */
export const withLease = (permission: Permission, lease: number | undefined): Permission =>
  lease === undefined ? permission : needs.all([permission, needs.lease('write', lease)]);
