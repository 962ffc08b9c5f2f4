import { z } from 'zod';

/*
 * Each compose key's schema records whether the key is supported, ignored or refused. Both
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

/** Reasons why a key is always refused, regardless of the server configuration. */
const refusalRules = {
  'no privileges': 'services must run unprivileged',
  'host isolation': 'services must be isolated from the host',
  'self-contained': 'servers receive only this file and run all of it',
} as const;

/** Marks a key as supported, with an optional note for the documentation. */
export function supportedKey<Schema extends z.ZodType>(
  schema: Schema,
  note = 'as in compose',
): Schema {
  // Clone the schema, because several keys with different notes may share it.
  const copy = schema.clone();
  supportRegistry.add(copy, { status: 'supported', note });
  return copy;
}

/** Replaces the value of an ignored key in the parsed document, to be reported as a warning. */
export class IgnoredKey {
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

/** Marks a key as accepted but without effect. */
export const ignoredKey = (reason: string) =>
  z
    .unknown()
    .transform(() => new IgnoredKey(reason))
    .optional()
    .register(supportRegistry, { status: 'ignored', note: reason });

const isUnsetOrEmpty = (value: unknown): boolean =>
  value === undefined || value === false || (Array.isArray(value) && value.length === 0);

/** Marks a key as forbidden, unless its value is harmless (by default: unset, false or empty). */
export const refusedKey = (rule: keyof typeof refusalRules, isHarmless = isUnsetOrEmpty) =>
  z
    .unknown()
    .superRefine((value, context) => {
      const message = `which violates the rule "${rule}": ${refusalRules[rule]}`;
      if (!isHarmless(value)) context.addIssue({ code: 'custom', message });
    })
    .optional()
    .register(supportRegistry, { status: 'refused', note: `${rule}: ${refusalRules[rule]}` });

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

/** Returns a warning for each ignored key in a parsed document. */
export function collectWarnings(value: unknown, path = ''): readonly string[] {
  if (value instanceof IgnoredKey) return [`"${path}" is ignored: ${value.reason}`];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, memberValue]) =>
    collectWarnings(memberValue, path === '' ? name : `${path}.${name}`),
  );
}
