import { shareIdentity } from './share-identity.ts';

/** The operation is not valid for this key, value, lease or revision. Nothing was changed. */
export class KeyValueError extends Error {
  override readonly name = 'KeyValueError';
}
shareIdentity(KeyValueError, 'KeyValueError');
