import { z } from 'zod';
import { didYouMean } from '../common/errors/did-you-mean.ts';

/** The error message of a strict object schema. */
export function formatObjectError({
  code,
  keys = [],
  inst: schema,
}: {
  code?: string;
  keys?: readonly string[] | undefined;
  inst?: unknown;
}): string {
  if (code !== 'unrecognized_keys') return 'expected an object';
  const names = keys.map(key => `"${key}"`).join(', ');
  return `unknown field ${names}${suggestField(keys[0] ?? '', schema)}`;
}

function suggestField(key: string, schema: unknown): string {
  const fields = getFields(schema);
  const names = Object.keys(fields);
  const section = names.find(name => Object.hasOwn(getFields(fields[name]), key));
  if (section !== undefined) return `; "${key}" belongs in "${section}"`;
  return didYouMean(key, names) || `; expected one of ${names.join(', ')}`;
}

function getFields(schema: unknown): Readonly<Record<string, unknown>> {
  if (schema instanceof z.ZodDefault || schema instanceof z.ZodOptional)
    return getFields(schema.unwrap());
  return schema instanceof z.ZodObject ? schema.shape : {};
}
