import { z } from 'zod';
import type { KeyPath } from '../syntax/tree.ts';

/*
 * Each Compose key's schema records whether the key is supported, ignored or refused. Both
 * validation and the reference documentation are derived from these annotations.
 */

export type KeySupport = {
  readonly status: 'supported' | 'ignored' | 'refused';
  /** Explanation shown in the reference documentation. */
  readonly note: string;
};
const supportRegistry = z.registry<KeySupport>();
export const getKeySupport = (schema: z.ZodType): KeySupport | undefined =>
  supportRegistry.get(schema);

export const defaultNote = 'as in Compose';

/** Marks a key as supported, with an optional note for the documentation. */
export function supportedKey<Schema extends z.ZodType>(schema: Schema, note = defaultNote): Schema {
  // Clone the schema, because several keys with different notes may share it.
  const copy = schema.clone();
  supportRegistry.add(copy, { status: 'supported', note });
  return copy;
}

/** Marks a key as supported only if the operator sets `workloads.allow.SETTING`. */
export const optInKey = <Schema extends z.ZodType>(schema: Schema, setting: string): Schema =>
  supportedKey(schema, `needs \`allow.${setting}\``);

/** Replaces the value of an ignored key in the parsed document, to be reported as a warning. */
class IgnoredKey {
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

/** Marks a key as accepted but without effect. There is no warning for `effectiveValue`. */
export const ignoredKey = (reason: string, effectiveValue?: unknown) =>
  z
    .unknown()
    .transform((value): unknown => (value === effectiveValue ? undefined : new IgnoredKey(reason)))
    .optional()
    .register(supportRegistry, { status: 'ignored', note: reason });

const isUnsetOrEmpty = (value: unknown): boolean =>
  value === undefined || value === false || (Array.isArray(value) && value.length === 0);

/** Marks a key as an error, unless it is false or empty. */
export const refusedKey = (reason: string) =>
  z
    .unknown()
    .refine(isUnsetOrEmpty, { error: `which is not supported: ${reason}` })
    .optional()
    .register(supportRegistry, { status: 'refused', note: reason });

/** Like `ignoredKey`, but refuses the values that would lose or expose data if they were ignored. */
export const guardedKey = (
  reason: string,
  { isHarmful, refusal }: { isHarmful(value: unknown): boolean; readonly refusal: string },
) =>
  z
    .unknown()
    .refine(value => !isHarmful(value), { error: `which is not supported: ${refusal}` })
    .transform((): unknown => new IgnoredKey(reason))
    .optional()
    .register(supportRegistry, { status: 'ignored', note: `${reason}; ${refusal}` });

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Builds a strict object schema that drops null values and unknown `x-` extension keys. */
export const composeObject = <Shape extends z.core.$ZodLooseShape>(shape: Shape) =>
  z.preprocess(
    value => (isObject(value) ? dropNullAndExtensionKeys(value, shape) : value),
    z.strictObject(shape),
  );

const dropNullAndExtensionKeys = (
  value: Readonly<Record<string, unknown>>,
  shape: object,
): object =>
  Object.fromEntries(
    Object.entries(value).filter(
      ([name, memberValue]) =>
        memberValue !== null && (Object.hasOwn(shape, name) || !name.startsWith('x-')),
    ),
  );

/** Lists the ignored keys in a parsed document. */
export function listIgnoredKeys(
  value: unknown,
  path: KeyPath = [],
): readonly { path: KeyPath; reason: string }[] {
  if (value instanceof IgnoredKey) return [{ path, reason: value.reason }];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, memberValue]) =>
    listIgnoredKeys(memberValue, [...path, name]),
  );
}
