import { type QueueSettings, unsetCount, unsetCounts } from './settings.ts';

/** The fields of `keep` and `rules`, which can be reset one by one. */
export const settingFieldNames = [
  'keep.done',
  'keep.dead',
  'keep.cancelled',
  'keep.expired',
  'rules.maxAttempts',
  'rules.backoff',
  'rules.leaseMs',
  'rules.timeoutMs',
] as const;

type Nested = Pick<QueueSettings, 'keep' | 'rules'>;

const unsetRules: NonNullable<Nested['rules']> = {
  maxAttempts: undefined,
  backoff: undefined,
  leaseMs: undefined,
  timeoutMs: undefined,
};

/** Returns `keep` and `rules` with the fields that `updates` sets, and without those in `unset`. */
export function mergeNestedSettings(
  before: Nested | undefined,
  updates: Nested,
  unset: readonly string[],
): Nested {
  const merge = <Name extends keyof Nested>(
    name: Name,
    unsetFields: NonNullable<Nested[Name]>,
  ): Nested[Name] => {
    const fields = Object.entries(unsetFields).map(([field, unsetValue]): [string, unknown] => {
      if (unset.includes(name) || unset.includes(`${name}.${field}`)) return [field, unsetValue];
      const values = [updates, before].map(source => Reflect.get(source?.[name] ?? {}, field));
      return [field, values.find(isSet) ?? unsetValue];
    });
    const hasSetField = fields.some(([, value]) => isSet(value));
    return (hasSetField ? Object.fromEntries(fields) : undefined) as Nested[Name];
  };
  return { keep: merge('keep', unsetCounts), rules: merge('rules', unsetRules) };
}

const isSet = (value: unknown): boolean => value !== undefined && value !== unsetCount;
