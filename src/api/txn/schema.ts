import { z } from 'zod';
import { consumerErrorMaxLength } from '../../common/consumer-limits.ts';
import type { Steps } from '../../common/steps.ts';
import { msPerSecond } from '../../common/units.ts';
import { ttlMaxMs } from '../../machines/leases/lease-table.ts';
import { leasesPerOperationMax } from '../../machines/leases/machine.ts';
import { operationsMax } from '../../machines/runtime/transaction.ts';
import { hasLoneSurrogate } from '../core/fields.ts';
import { jsonSchemaKeywords, toComponentName } from '../core/json-schema.ts';
import { validateElements, validateInput } from '../core/validate.ts';
import { machineName } from '../custom/call-fields.ts';
import { anyJsonSchema, existingJobIdSchema, jobTokenSchema } from '../jobs/job-fields.ts';
import { traceSchema } from '../jobs/job-notes.ts';
import { newJobsSchema } from '../jobs/new-jobs.ts';
import { messageSchema, stepNameSchema } from '../jobs/steps.ts';
import {
  checkAppendTarget,
  checkStreamFilter,
  consumerName,
  historyName,
  streamFilterFields,
  streamName,
} from '../journal/fields.ts';
import { contentType } from '../kv/content-type.ts';
import { lockName as lock } from '../kv/key-parameters.ts';
import { holder, lease, lockTtl, token, ttlMs, validateTtlOrLease } from '../kv/lease-fields.ts';

/* The request schema for `POST /v1/txn`. */

const itemsMax = 10_000;
const key = z.string({ error: 'expected a key' });
const text = z.string({ error: 'expected a string' });
const nonNegativeInt = z.number({ error: 'expected an integer' }).int().nonnegative();
const operatorSchema = z.enum(['=', '!=', '<', '>']);
const value = text.refine(value => !hasLoneSurrogate(value), {
  error: 'which contains an unpaired surrogate: use "value_base64" for binary data',
});
const valueFields = { value: value.optional(), value_base64: z.base64().optional() };
const rangeFields = { prefix: key.optional(), start: key.optional(), end: key.optional() };

/** Each comparison must test exactly one of these fields. */
const comparableFields = [
  'exists',
  'version',
  'create_revision',
  'mod_revision',
  'value',
  'value_base64',
  'token',
  'alive',
  'lease',
] as const;

type Fields = { readonly [Name in string]?: unknown };

const comparisonSchema = z
  .strictObject({
    key: key.optional(),
    ...rangeFields,
    lock: lock.optional(),
    job: existingJobIdSchema.optional(),
    exists: z.boolean().optional(),
    version: nonNegativeInt.optional(),
    create_revision: nonNegativeInt.optional(),
    mod_revision: nonNegativeInt.optional(),
    ...valueFields,
    value: z.union([value, z.number()], { error: 'expected a string or a number' }).optional(),
    token: nonNegativeInt.optional(),
    lease: nonNegativeInt.optional(),
    alive: z.literal(true, { error: 'expected true; for the opposite use "else"' }).optional(),
    is: operatorSchema.optional(),
  })
  .superRefine((body, context) => {
    const problem = validateComparison(body);
    if (problem !== undefined) context.addIssue({ code: 'custom', message: problem });
  });

function validateComparison(body: Fields): string | undefined {
  const isLeaseCheck = body['alive'] !== undefined;
  const values = comparableFields.filter(
    name => body[name] !== undefined && !(isLeaseCheck && name === 'lease'),
  );
  if (values.length !== 1) {
    const foundFields = values.length === 0 ? 'none' : values.join(' and ');
    return `expected one of ${comparableFields.join(', ')}, got ${foundFields}`;
  }
  const [compared = ''] = values;
  const targets = getTargetFields(compared);
  const otherFields = ['key', 'prefix', 'start', 'lock', 'job'].filter(
    name => !targets.includes(name),
  );
  const foundFields = targets.filter(name => body[name] !== undefined);
  if (foundFields.length !== 1 || otherFields.some(name => body[name] !== undefined)) {
    const other = targets.includes('lock') ? 'key' : 'lock';
    return `expected a "${targets[0]}" with "${compared}", and no "${other}"`;
  }
  if (body['end'] !== undefined && body['start'] === undefined) {
    return 'expected a "start" with "end"';
  }
  const hasRelation = !['exists', 'token', 'alive'].includes(compared);
  return body['is'] === undefined || hasRelation
    ? undefined
    : `"${compared}" cannot be combined with "is"`;
}

function getTargetFields(compared: string): readonly string[] {
  if (compared === 'token') return ['lock', 'job'];
  return compared === 'alive' ? ['lease'] : ['key', 'prefix', 'start'];
}

const secondsSchema = z
  .number({ error: 'expected seconds' })
  .positive()
  .max(ttlMaxMs / msPerSecond);
const booleanSchema = z.boolean({ error: 'expected true or false' });
/** Creates a cross-field check that reports its error on `field`. */
const refineField =
  <Body>(field: string, validate: (body: Body) => string | undefined) =>
  (body: Body, context: z.RefinementCtx): void => {
    const message = validate(body);
    if (message !== undefined) context.addIssue({ code: 'custom', path: [field], message });
  };

const operationSchema = z.discriminatedUnion('op', [
  z
    .strictObject({
      op: z.literal('put'),
      key,
      ...valueFields,
      type: contentType.optional(),
      ttl: secondsSchema.optional(),
      lease: lease.optional(),
      prev: booleanSchema.optional(),
    })
    .superRefine(
      refineField('lease', body => (body.ttl === undefined ? undefined : validateTtlOrLease(body))),
    ),
  z.strictObject({
    op: z.literal('delete'),
    key: key.optional(),
    ...rangeFields,
    prefix: key
      .min(1, 'expected a non-empty prefix; to delete all keys, send "start":"","end":""')
      .optional(),
    prev: booleanSchema.optional(),
  }),
  z.strictObject({ op: z.literal('get'), key }),
  z.strictObject({
    op: z.literal('range'),
    ...rangeFields,
    // A result cannot hold this many keys, so a range without a limit is whole or aborts.
    limit: z.number().int().min(0).max(itemsMax).default(itemsMax),
    keys_only: booleanSchema.default(false),
  }),
  z.strictObject({
    op: z.literal('incr'),
    key,
    by: z.number({ error: 'expected an integer' }).int().default(1),
  }),
  z
    .strictObject({
      op: z.literal('put_all'),
      entries: z.array(z.unknown()),
      stream: streamName.optional(),
      after: nonNegativeInt.optional(),
      history: historyName.optional(),
      trace: traceSchema.optional(),
    })
    .superRefine(checkAppendTarget),
  z.strictObject({
    op: z.literal('put_batches'),
    batches: z.array(z.unknown()).describe('Arrays of entries, each of which is one append.'),
    stream: streamName.optional(),
    trace: traceSchema.optional(),
  }),
  z
    .strictObject({
      op: z.literal('delete_stream'),
      stream: streamName,
      after: nonNegativeInt.optional(),
      history: historyName.optional(),
      force: booleanSchema.optional(),
    })
    .superRefine(checkAppendTarget),
  z
    .strictObject({
      op: z.literal('open_consumer'),
      name: consumerName,
      ...streamFilterFields,
      next: nonNegativeInt.default(0),
    })
    .superRefine(checkStreamFilter),
  z.strictObject({
    op: z.literal('move_consumer'),
    name: consumerName,
    next: nonNegativeInt,
    from: nonNegativeInt.optional(),
    history: historyName.optional(),
  }),
  z.strictObject({
    op: z.literal('fail_consumer'),
    name: consumerName,
    next: nonNegativeInt,
    error: z.string().max(consumerErrorMaxLength),
  }),
  z.strictObject({ op: z.literal('remove_consumer'), name: consumerName }),
  z.strictObject({ op: z.literal('grant'), ttlMs }),
  z.strictObject({
    op: z.literal('revoke'),
    leases: z.array(lease).min(1).max(leasesPerOperationMax),
  }),
  z
    .strictObject({
      op: z.literal('acquire'),
      lock,
      holder,
      ttl: lockTtl.optional(),
      lease: lease.optional(),
      wait: booleanSchema.optional(),
    })
    .superRefine(refineField('ttl', validateTtlOrLease)),
  z.strictObject({ op: z.literal('renew'), lock, token, ttl: lockTtl }),
  z.strictObject({ op: z.literal('release'), lock, token }),
  z
    .strictObject({
      op: z.literal('guard'),
      lock: lock.optional(),
      job: existingJobIdSchema.optional(),
      token: nonNegativeInt,
    })
    .refine(body => (body.lock === undefined) !== (body.job === undefined), {
      error: 'expected either a "lock" or a "job"',
    }),
  z.strictObject({ op: z.literal('add_jobs'), jobs: newJobsSchema }),
  z.strictObject({
    op: z.literal('complete_job'),
    job: existingJobIdSchema,
    token: jobTokenSchema,
    result: anyJsonSchema.optional(),
  }),
  z.strictObject({
    op: z.literal('complete_step'),
    job: existingJobIdSchema,
    token: jobTokenSchema,
    name: stepNameSchema,
    result: anyJsonSchema.optional(),
  }),
  z.strictObject({ op: z.literal('send'), job: existingJobIdSchema, ...messageSchema.shape }),
  z.strictObject({ op: z.literal('cancel_job'), job: existingJobIdSchema }),
  z.strictObject({ op: z.literal('promote_job'), job: existingJobIdSchema }),
  z.strictObject({
    op: z.literal('call'),
    machine: machineName,
    command: machineName,
    input: anyJsonSchema.optional(),
    min_version: z.number({ error: 'expected an integer' }).int().positive().optional(),
  }),
]);

// Without names, code generators number the classes, once for each branch.
jsonSchemaKeywords.add(comparisonSchema, { id: 'TxnComparison' });
jsonSchemaKeywords.add(operationSchema, { id: 'TxnOperation' });
for (const option of operationSchema.options)
  jsonSchemaKeywords.add(option, { id: toComponentName(option.shape.op.value, 'Operation') });

/** Bounds the array length, because validating a million invalid elements takes many seconds. */
const tooMany = { error: `expected at most ${operationsMax} elements` };

export const transactionSchema = z.strictObject({
  compare: z.array(comparisonSchema).max(operationsMax, tooMany).default([]),
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
  then: z.array(operationSchema).max(operationsMax, tooMany).default([]),
  else: z.array(operationSchema).max(operationsMax, tooMany).default([]),
});
export type TransactionBody = z.infer<typeof transactionSchema>;

const uncheckedBranch = z.array(z.unknown()).max(operationsMax, tooMany).default([]);
// biome-ignore lint/suspicious/noThenProperty: `then` is a field of the transaction API.
const outlineSchema = transactionSchema.extend({ then: uncheckedBranch, else: uncheckedBranch });

/** Validates like `transactionSchema`, one operation per step. */
export function* validateTransactionBody(value: unknown): Steps<TransactionBody> {
  const outline = validateInput(outlineSchema, value);
  const then = yield* validateElements(operationSchema, outline.then, 'then');
  return { ...outline, then, else: yield* validateElements(operationSchema, outline.else, 'else') };
}

export type ComparisonBody = z.infer<typeof comparisonSchema>;
export type OperationBody = z.infer<typeof operationSchema>;
