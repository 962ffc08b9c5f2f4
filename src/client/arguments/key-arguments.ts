import { z } from 'zod';
import { type FieldSchemas, optionsSchema, stringSchema } from '../../common/errors/arguments.ts';
import type { KeyRangeQuery } from '../../machines/kv/key-range.ts';
import { ttlMaxMs } from '../../machines/leases/lease-table.ts';
import { queryCodec } from '../../machines/runtime/query.ts';
import { createArgumentCheck, durationSchema } from './client-arguments.ts';
import { fieldSchemas, integerSchema } from './codec-schema.ts';
import type {
  KeySelector,
  TextGetOptions,
  TextKeysOptions,
  TextReadOptions,
  TextSetOptions,
} from './key-options.ts';

const keySchema = stringSchema;
const revisionSchema = integerSchema(0);
const selectorFields = {
  prefix: keySchema.exactOptional(),
  start: keySchema.exactOptional(),
  end: keySchema.exactOptional(),
} satisfies FieldSchemas<KeySelector>;
type Selector = { readonly [Name in keyof typeof selectorFields]?: unknown };

const queryFields = fieldSchemas(queryCodec('keys.range')) as FieldSchemas<KeyRangeQuery>;

/** The fields of a `keys.range` query, all optional. */
export const rangeQueryFields = {
  start: queryFields.start.exactOptional(),
  end: queryFields.end.exactOptional(),
  revision: queryFields.revision.exactOptional(),
  limit: queryFields.limit.exactOptional(),
  createdFrom: queryFields.createdFrom.exactOptional(),
  createdThrough: queryFields.createdThrough.exactOptional(),
  modifiedFrom: queryFields.modifiedFrom.exactOptional(),
  modifiedThrough: queryFields.modifiedThrough.exactOptional(),
  withValues: queryFields.withValues.optional(),
  countOnly: queryFields.countOnly.optional(),
  sort: queryFields.sort.optional(),
  isDescending: queryFields.isDescending.optional(),
} satisfies FieldSchemas<KeyRangeQuery>;

const allKeysHint = "to select all keys, pass { start: '', end: '' }";

const hasBound = ({ start, end }: Selector): boolean => start !== undefined || end !== undefined;

const findSelectorProblem = (selector: Selector): string | undefined =>
  selector.prefix !== undefined && hasBound(selector)
    ? 'expected either "prefix" or "start" and "end", not both'
    : undefined;

const findDeleteProblem = ({ prefix, start, end }: Selector): string | undefined =>
  prefix || start || end || (start === '' && end === '')
    ? undefined
    : `expected a non-empty "prefix", "start" or "end"; ${allKeysHint}`;

const toRefinement =
  (findProblem: (selector: Selector) => string | undefined) =>
  (selector: Selector, context: z.RefinementCtx): void => {
    const message = findProblem(selector);
    if (message !== undefined) context.addIssue({ code: 'custom', message });
  };

/** The argument checks of each `TextKeys` method. Each throws an InvalidArgumentError. */
export const keyArgumentChecks = {
  create: createArgumentCheck('new TextKeys', {
    client: z.custom(
      value => typeof value === 'object' && value !== null && 'transact' in value,
      'expected the client that connect() returns',
    ),
    options: optionsSchema({ timeoutMs: durationSchema } satisfies FieldSchemas<TextKeysOptions>),
  }),
  get: createArgumentCheck('TextKeys.get', {
    key: keySchema,
    options: optionsSchema({
      revision: revisionSchema.exactOptional(),
    } satisfies FieldSchemas<TextGetOptions>),
  }),
  set: createArgumentCheck('TextKeys.set', {
    key: keySchema,
    value: stringSchema,
    options: optionsSchema({
      ttlMs: integerSchema(1, ttlMaxMs).exactOptional(),
      lease: integerSchema(1).exactOptional(),
      prev: z.boolean().optional(),
    } satisfies FieldSchemas<TextSetOptions>),
  }),
  delete: createArgumentCheck('TextKeys.delete', { key: keySchema }),
  deleteRange: createArgumentCheck('TextKeys.deleteRange', {
    range: optionsSchema(selectorFields)
      .superRefine(toRefinement(findSelectorProblem))
      .superRefine(toRefinement(findDeleteProblem)),
  }),
  compact: createArgumentCheck('TextKeys.compact', { revision: revisionSchema }),
  add: createArgumentCheck('TextKeys.add', {
    key: keySchema,
    by: integerSchema(Number.MIN_SAFE_INTEGER),
  }),
  list: createArgumentCheck('TextKeys.list', {
    prefix: z.string("expected a string; '' lists all keys"),
  }),
  read: createArgumentCheck('TextKeys.read', {
    options: optionsSchema({
      ...rangeQueryFields,
      ...selectorFields,
      limit: z
        .union(
          [integerSchema(1), z.literal(Number.POSITIVE_INFINITY)],
          'expected a positive integer',
        )
        .exactOptional(),
    } satisfies FieldSchemas<TextReadOptions>).superRefine(toRefinement(findSelectorProblem)),
  }),
};
