import { z } from 'zod';

/*
 * What becomes of a key of a compose file stands with its shape, and nowhere else: whoever reads a
 * document, and whoever describes what may stand in one, asks here.
 */

export type KeyFate = {
  readonly is: 'supported' | 'ignored' | 'refused';
  /** For people. */
  readonly says: string;
};
const fates = z.registry<KeyFate>();
export const fateOf = (shape: z.ZodType): KeyFate | undefined => fates.get(shape);

/** Why a key is never allowed, whatever the servers allow. */
const rules = {
  'no more rights': 'a service has no rights that other programs have not',
  'own namespaces': 'a service sees nothing of the server that runs it',
  'whole document': 'servers have no files but this document, and run all of it',
} as const;

/** The key is understood; a word on how. */
export function supported<Shape extends z.ZodType>(shape: Shape, says = 'as in compose'): Shape {
  // Another key may have the same shape.
  const own = shape.clone();
  fates.add(own, { is: 'supported', says });
  return own;
}

/** Stands in the place of a value that has no effect, until whoever has sent it is told. */
export class IgnoredKey {
  readonly why: string;

  constructor(why: string) {
    this.why = why;
  }
}

/** The key does no harm, and has no effect. */
export const ignored = (why: string) =>
  z
    .unknown()
    .transform(() => new IgnoredKey(why))
    .optional()
    .register(fates, { is: 'ignored', says: why });

const isOff = (value: unknown): boolean =>
  value === undefined || value === false || (Array.isArray(value) && value.length === 0);

/** The key would do harm, unless it says that it is off. */
export const refused = (rule: keyof typeof rules, isHarmless = isOff) =>
  z
    .unknown()
    .superRefine((value, context) => {
      const message = `which the rule "${rule}" refuses: ${rules[rule]}`;
      if (!isHarmless(value)) context.addIssue({ code: 'custom', message });
    })
    .optional()
    .register(fates, { is: 'refused', says: `${rule}: ${rules[rule]}` });

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** An object with these keys. One without a value is not there; `x-` is for other programs. */
export const keys = <Shape extends z.core.$ZodLooseShape>(shape: Shape) =>
  z.preprocess(
    value => (isObject(value) ? withoutForeign(value, shape) : value),
    z.strictObject(shape),
  );

const withoutForeign = (value: Readonly<Record<string, unknown>>, shape: object): object =>
  Object.fromEntries(
    Object.entries(value).filter(
      ([name, inner]) => inner !== null && (Object.hasOwn(shape, name) || !name.startsWith('x-')),
    ),
  );

/** One sentence for each key of a document that has no effect. */
export function warningsIn(value: unknown, path = ''): readonly string[] {
  if (value instanceof IgnoredKey) return [`"${path}" is ignored: ${value.why}`];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) =>
    warningsIn(inner, path === '' ? name : `${path}.${name}`),
  );
}
