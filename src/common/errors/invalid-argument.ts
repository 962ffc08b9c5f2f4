import { isSafeSuggestion, nearestName } from './did-you-mean.ts';
import { shareIdentity } from './share-identity.ts';

/* The parts of argument validation that need no zod, which takes 100 ms to import. */

/** Longer values are truncated in messages. */
const displayMaxLength = 60;

/** An SDK call received an invalid argument or option. The call had no effect. */
export class InvalidArgumentError extends TypeError {
  override readonly name = 'InvalidArgumentError';
  readonly code = 'invalidArgument';
  readonly outcome = 'rejected';
}
shareIdentity(InvalidArgumentError, 'InvalidArgumentError');

/** A promise has no fields of its own, so it would pass for an object whose fields are optional. */
export function rejectPromise(path: string, value: unknown): void {
  if (typeof (value as PromiseLike<unknown> | undefined)?.then === 'function')
    throw new InvalidArgumentError(`${path} is a promise, expected an object; await it first`);
}

/** Throws for a field that is present but undefined, if the call would do more without that field. */
export function rejectUndefined(path: string): never {
  throw new InvalidArgumentError(
    `${path} is undefined, but it selects, guards or bounds the call; give it a value, or leave the field out`,
  );
}

/**
 * Returns a hint for an unknown name: the closest valid name (`ttlMs` for `ttl`), or the list of
 * valid names if none is close.
 */
export function suggestName(name: string, knownNames: readonly string[]): string {
  const normalized = name.toLowerCase().replaceAll(/[_-]/g, '');
  const suggestion =
    nearestName(name, knownNames) ??
    knownNames.find(other => other.endsWith(`.${name}`)) ??
    knownNames.find(other => normalized.length > 2 && other.toLowerCase().includes(normalized));
  if (suggestion !== undefined && isSafeSuggestion(suggestion))
    return `did you mean "${suggestion}"?`;
  return knownNames.length === 0 ? 'expected none' : `expected one of ${knownNames.join(', ')}`;
}

/** A short description of any value, for error messages. */
export function describeValue(value: unknown): string {
  if (value === undefined) return 'missing';
  if (value === '') return 'empty';
  if (Array.isArray(value)) return 'an array';
  if (value instanceof Date && Number.isNaN(value.getTime())) return 'an invalid Date';
  if (typeof value === 'object' && value !== null) return 'an object';
  if (typeof value === 'function') return 'a function';
  if (typeof value === 'bigint') return 'a BigInt';
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length <= displayMaxLength ? text : `${text.slice(0, displayMaxLength)}…`;
}

/**
 * Validates the `token` and `ca` options. It uses no schema, because a schema's error message would
 * quote the secret.
 */
export function assertSecrets(call: string, name: string, options: unknown): void {
  if (typeof options !== 'object')
    throw new InvalidArgumentError(`${call}: ${name}: expected an object`);
  for (const [key, value] of Object.entries(options ?? {})) {
    if ((key === 'token' || key === 'ca') && value !== undefined && typeof value !== 'string') {
      throw new InvalidArgumentError(`${call}: ${name}.${key}: expected a string`);
    }
  }
}
