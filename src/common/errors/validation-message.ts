import { z } from 'zod';
import { suggestion } from './did-you-mean.ts';

/* What is wrong with a value that people have written, in the words of one sentence. */

/** A value is shown up to here; what is longer is not read by anybody. */
const shownMaxLength = 60;

type RawIssue = Parameters<z.core.$ZodErrorMap>[0];
type Path = readonly PropertyKey[];

export type ValueWording = {
  /** The place in words, such as `the parameter "limit"`. */
  readonly placeOf: (path: string) => string;
  /** What an unknown name is called, such as `parameter`. */
  readonly noun: string;
};

export type CheckedValue<Value> =
  | { readonly type: 'right'; readonly value: Value }
  | { readonly type: 'wrong'; readonly path: Path; readonly problem: string };

/** The value, if it has the shape; else what is wrong with it, and where. */
export function checkedBy<Shape extends z.ZodType>(
  shape: Shape,
  value: unknown,
  { placeOf, noun }: ValueWording,
): CheckedValue<z.output<Shape>> {
  // Zod spreads these options and adds `async`, which is slow unless the field exists already.
  const options = { error: (issue: RawIssue) => expectationOf(issue, noun), async: false };
  const result = shape.safeParse(value, options);
  if (result.success) return { type: 'right', value: result.data };
  const { issues } = result.error;
  // A name that is written wrong is why another one is missing.
  const issue = issues.find(({ code }) => code === 'unrecognized_keys') ?? issues[0];
  const { path, found } = foundAt(value, issue?.path ?? []);
  const place = placeOf(path.join('.'));
  const message = issue?.message ?? 'not what was expected';
  return issue?.code === 'unrecognized_keys'
    ? {
        type: 'wrong',
        path: [...path, ...issue.keys.slice(0, 1)],
        problem: `${place} has an ${message}`,
      }
    : { type: 'wrong', path, problem: `${place} is ${shown(found)}, ${message}` };
}

/** The value as it was written: a text may stand for an object, of which one member is wrong. */
function foundAt(value: unknown, path: Path): { readonly path: Path; readonly found: unknown } {
  let found = value;
  for (const [depth, name] of path.entries()) {
    const isObject = typeof found === 'object' && found !== null;
    if (!isObject || (Array.isArray(found) && found[Number(name)] === undefined)) {
      return { path: path.slice(0, depth), found };
    }
    found = (found as Record<PropertyKey, unknown>)[name];
  }
  return { path, found };
}

/** A short description of any value, for error messages. */
export function shown(value: unknown): string {
  if (value === undefined) return 'missing';
  if (value === '') return 'empty';
  if (Array.isArray(value)) return 'an array';
  if (typeof value === 'object' && value !== null) return 'an object';
  if (typeof value === 'function') return 'a function';
  if (typeof value === 'bigint') return 'a BigInt';
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length <= shownMaxLength ? text : `${text.slice(0, shownMaxLength)}…`;
}

/** What would have been right. The library's own words are for those who know the library. */
function expectationOf(issue: RawIssue, noun: string): string {
  switch (issue.code) {
    case 'invalid_type':
      return `expected ${typeNames[issue.expected] ?? issue.expected}`;
    case 'too_small':
      return `expected ${boundText(issue.origin, 'at least', Number(issue.minimum))}`;
    case 'too_big':
      return `expected ${boundText(issue.origin, 'at most', Number(issue.maximum))}`;
    case 'invalid_format':
      return `expected ${issue.format}`;
    case 'invalid_value':
      return `expected ${issue.values.map(value => JSON.stringify(value)).join(', ')}`;
    case 'invalid_union':
      return `expected ${optionsOf(issue).join(', ')}`;
    case 'unrecognized_keys': {
      const [written = ''] = issue.keys;
      return `unknown ${noun} ${JSON.stringify(written)}${suggestion(written, namesOf(issue))}`;
    }
    default:
      return 'which was not expected';
  }
}

const typeNames: Readonly<Record<string, string>> = {
  string: 'a text',
  number: 'a number',
  int: 'a whole number',
  boolean: 'true or false',
  array: 'an array',
  object: 'an object',
};

function boundText(origin: string, side: string, bound: number): string {
  if (origin === 'string') return `${side} ${bound} characters`;
  return origin === 'array' ? `${side} ${bound} elements` : `${side} ${bound}`;
}

const optionsOf = (issue: RawIssue): readonly string[] =>
  ('options' in issue ? (issue.options as unknown[]) : []).map(option => JSON.stringify(option));

/** The names that the object knows. */
function namesOf({ inst }: RawIssue): string[] {
  const { shape = {} } = (inst?._zod.def ?? {}) as { shape?: object };
  return Object.keys(shape);
}

/** A whole number, with one sentence for whatever it is instead. */
export const whole = (what: string, min: number, max: number) => {
  const error = `expected ${what} from ${min} to ${max}`;
  return z.number({ error }).int({ error }).min(min, { error }).max(max, { error });
};
