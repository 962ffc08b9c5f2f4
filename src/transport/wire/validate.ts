import { counterMax } from '../../common/types.ts';

/** Thrown for a message that fails validation. The entire message is dropped. */
export class MalformedMessage extends Error {
  override readonly name = 'MalformedMessage';
}

/**
 * Returns the message of a MalformedMessage. Rethrows any other error, which indicates a local bug.
 */
export function getMalformedReason(error: unknown): string {
  if (error instanceof MalformedMessage) return error.message;
  throw error;
}

const nameMaxLength = 256;

/** Validates a non-negative integer that is small enough to be incremented safely. */
export function requireCount<T extends number>(value: number, field: string): T {
  if (Number.isSafeInteger(value) && value >= 0 && value <= counterMax) return value as T;
  throw new MalformedMessage(`${field} is ${value}, expected an integer from 0 to 2^52`);
}

export function requireDuration(value: number, field: string): number {
  if (Number.isFinite(value) && value >= 0 && value <= counterMax) return value;
  throw new MalformedMessage(`${field} is ${value}, not a duration from 0 to 2^52 ms`);
}

export function requireName<T extends string>(value: string, field: string): T {
  if (value.length > 0 && value.length <= nameMaxLength) return value as T;
  throw new MalformedMessage(
    `${field} is empty or too long: expected 1 to ${nameMaxLength} characters, got ${value.length}`,
  );
}

export const optionalName = <T extends string>(
  value: string | undefined,
  field: string,
): T | undefined =>
  value === undefined || value === '' ? undefined : requireName<T>(value, field);

export function requirePresent<T>(value: T | null | undefined, field: string): T {
  if (value !== null && value !== undefined) return value;
  throw new MalformedMessage(`${field} is missing`);
}

/** Builds a map from protobuf enum names to internal names. */
export const invertEnumNames = <Name extends string>(
  wireNames: Readonly<Record<Name, string>>,
): ReadonlyMap<string, Name> =>
  new Map(Object.entries<string>(wireNames).map(([key, wire]) => [wire, key as Name]));

/**
 * Casts fields to a generated message type. The encoder skips undefined fields, although the types
 * forbid them.
 */
export const asWireMessage = <Wire>(
  fields: { readonly [Field in keyof Wire]: Wire[Field] | undefined },
): Wire => fields as Wire;
