import { z } from 'zod';
import { didYouMean } from './did-you-mean.ts';
import { describeValue } from './invalid-argument.ts';

export { describeValue };

/* Converts zod validation issues into one-line error messages. */

type RawIssue = Parameters<z.core.$ZodErrorMap>[0];
type FieldPath = readonly PropertyKey[];

export type MessageOptions = {
  /** Describes a field path, for example as `the parameter "limit"`. */
  readonly describePath: (path: string) => string;
  /** The term for a field in "unknown ..." messages, such as `parameter`. */
  readonly noun: string;
};

type ValidValue<Value> = { readonly type: 'valid'; readonly value: Value };
type Issue = { readonly type: 'invalid'; readonly path: FieldPath; readonly problem: string };
export type ValidationResult<Value> = ValidValue<Value> | Issue;

/** Validates `value`. Returns the parsed value, or the path and message of one issue. */
export function validateValue<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
  { describePath, noun }: MessageOptions,
): ValidationResult<z.output<Schema>> {
  // Zod spreads these options and adds `async`, which is slow unless the field exists already.
  const options = { error: (issue: RawIssue) => describeExpected(issue, noun), async: false };
  const result = schema.safeParse(value, options);
  if (result.success) return { type: 'valid', value: result.data };
  const { issues } = result.error;
  // Report a misspelled field first, because it usually explains a missing one.
  const issue = issues.find(({ code }) => code === 'unrecognized_keys') ?? issues[0];
  return describeIssue(issue, value, describePath);
}

/** Like `validateValue`, but returns every issue. */
export function validateFully<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
  { describePath, noun }: MessageOptions,
): ValidValue<z.output<Schema>> | { readonly type: 'invalid'; readonly issues: readonly Issue[] } {
  const result = schema.safeParse(value, { error: issue => describeExpected(issue, noun) });
  if (result.success) return { type: 'valid', value: result.data };
  const issues = result.error.issues.map(issue => describeIssue(issue, value, describePath));
  return { type: 'invalid', issues };
}

function describeIssue(
  issue: z.core.$ZodIssue | undefined,
  value: unknown,
  describePath: MessageOptions['describePath'],
): Issue {
  const { path, found: currentValue } = findValueAt(value, issue?.path ?? []);
  const location = describePath(path.join('.'));
  const message = issue?.message ?? 'which is invalid';
  return issue?.code === 'unrecognized_keys'
    ? {
        type: 'invalid',
        path: [...path, ...issue.keys.slice(0, 1)],
        problem: `${location} has an ${message}`,
      }
    : {
        type: 'invalid',
        path,
        problem: `${location} is ${describeValue(currentValue)}, ${message}`,
      };
}

/**
 * Returns the deepest input value along `path`. The path can be longer than the input is deep,
 * because a schema may expand a shorthand string into an object.
 */
function findValueAt(
  value: unknown,
  path: FieldPath,
): { readonly path: FieldPath; readonly found: unknown } {
  let currentValue = value;
  for (const [depth, name] of path.entries()) {
    const isObject = typeof currentValue === 'object' && currentValue !== null;
    if (!isObject || (Array.isArray(currentValue) && currentValue[Number(name)] === undefined)) {
      return { path: path.slice(0, depth), found: currentValue };
    }
    currentValue = (currentValue as Record<PropertyKey, unknown>)[name];
  }
  return { path, found: currentValue };
}

/** Describes the expected value in terms that need no knowledge of zod. */
function describeExpected(issue: RawIssue, noun: string): string {
  switch (issue.code) {
    case 'invalid_type':
      return `expected ${typeNames[issue.expected] ?? issue.expected}`;
    case 'too_small':
      return `expected ${formatBound(issue.origin, 'at least', Number(issue.minimum))}`;
    case 'too_big':
      return `expected ${formatBound(issue.origin, 'at most', Number(issue.maximum))}`;
    case 'invalid_format':
      return `expected ${issue.format}`;
    case 'invalid_value':
      return `expected ${issue.values.map(value => JSON.stringify(value)).join(', ')}`;
    case 'invalid_union':
      return `expected ${listUnionOptions(issue).join(', ')}`;
    case 'unrecognized_keys': {
      const [key = ''] = issue.keys;
      return `unknown ${noun} ${JSON.stringify(key)}${didYouMean(key, listFieldNames(issue))}`;
    }
    default:
      return 'which is invalid';
  }
}

const typeNames: Readonly<Record<string, string>> = {
  string: 'a string',
  number: 'a number',
  int: 'an integer',
  boolean: 'true or false',
  array: 'an array',
  object: 'an object',
};

function formatBound(origin: string, comparison: string, bound: number): string {
  if (origin === 'string') return `${comparison} ${bound} characters`;
  return origin === 'array' ? `${comparison} ${bound} elements` : `${comparison} ${bound}`;
}

const listUnionOptions = (issue: RawIssue): readonly string[] =>
  ('options' in issue ? (issue.options as unknown[]) : []).map(option => JSON.stringify(option));

/** Returns the field names of the object schema that raised the issue. */
function listFieldNames({ inst }: RawIssue): string[] {
  const { shape = {} } = (inst?._zod.def ?? {}) as { shape?: object };
  return Object.keys(shape);
}

/** Schema of an integer in a range. Every invalid value gets the same message. */
export const boundedInteger = (description: string, min: number, max: number) => {
  const errorMessage = `expected ${description} from ${min} to ${max}`;
  return z
    .number({ error: errorMessage })
    .int({ error: errorMessage })
    .min(min, { error: errorMessage })
    .max(max, { error: errorMessage });
};
