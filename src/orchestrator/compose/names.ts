import { z } from 'zod';
import { composeNameSchema } from '../spec/field-rules.ts';

/** Builds a schema for a map whose keys must be valid Compose names. */
export const namedMap = <Schema extends z.ZodType>(schema: Schema, error: string) =>
  z.record(z.string(), schema, { error }).superRefine((members, context) => {
    for (const name of Object.keys(members)) {
      const message = composeNameSchema.safeParse(name).error?.issues[0]?.message;
      if (message !== undefined) context.addIssue({ code: 'custom', path: [name], message });
    }
  });

/** Like `namedMap`, but also accepts a plain list of names. */
export const namedMapOrList = <Schema extends z.ZodType>(noun: string, schema: Schema) =>
  z.preprocess(
    value =>
      Array.isArray(value) && value.every(name => typeof name === 'string')
        ? Object.fromEntries(value.map(name => [name, {}]))
        : value,
    namedMap(
      z.preprocess(value => value ?? {}, schema),
      `expected ${noun}, as a list of names or an object`,
    ),
  );
