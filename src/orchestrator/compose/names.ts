import { z } from 'zod';
import { composeName } from '../spec/field-rules.ts';

/** Builds a schema for a map whose keys must be valid Compose names. */
export const named = <Shape extends z.ZodType>(shape: Shape, error: string) =>
  z.record(z.string(), shape, { error }).superRefine((members, context) => {
    for (const name of Object.keys(members)) {
      const message = composeName.safeParse(name).error?.issues[0]?.message;
      if (message !== undefined) context.addIssue({ code: 'custom', path: [name], message });
    }
  });

/** Like `namedMap`, but also accepts a plain list of names. */
export const listed = <Shape extends z.ZodType>(what: string, shape: Shape) =>
  z.preprocess(
    value =>
      Array.isArray(value) && value.every(name => typeof name === 'string')
        ? Object.fromEntries(value.map(name => [name, {}]))
        : value,
    named(
      z.preprocess(value => value ?? {}, shape),
      `expected ${what}, as a list of names or an object`,
    ),
  );
