import { z } from 'zod';
import { nameMaxBytes } from '../../machines/services/unit.ts';

const nameRule = `expected a name of letters, digits, "-", "_" and ".", of at most ${nameMaxBytes}`;

/** Of deployments, services, networks and volumes: one that engines, hosts and paths can have. */
export const composeName = z
  .string({ error: nameRule })
  .regex(/^[A-Za-z0-9][\w.-]*$/, { error: nameRule })
  .max(nameMaxBytes, { error: nameRule });

/** Members by their names. */
export const named = <Shape extends z.ZodType>(shape: Shape, error: string) =>
  z.record(z.string(), shape, { error }).superRefine((members, context) => {
    for (const name of Object.keys(members)) {
      const message = composeName.safeParse(name).error?.issues[0]?.message;
      if (message !== undefined) context.addIssue({ code: 'custom', path: [name], message });
    }
  });

/** The same, of which a name may be all that is said: then a list will do. */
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
