import { z } from 'zod';
import type { LeaderRange } from '../../client/read/select-entries.ts';
import { awaitedConsumersMax, consumerWaitMaxMs } from '../../common/consumer-limits.ts';
import {
  consumerNameRule,
  isConsumerName,
  isPattern,
  isStreamName,
  mergedReadLimits,
  pageMaxEntries,
  patternProblem,
  type StreamFilter,
  streamNameRule,
} from '../../common/journal-filter.ts';
import { endsWithStream, findAfterConflict } from '../../common/journal-position.ts';
import { booleanParam, customParam, integerParam, pageLimitParam } from '../core/fields.ts';
import { checkReadOptions, readOptionFields, stalenessMaxMs } from '../kv/key-parameters.ts';

/* The journal's parameters and fields, which routes, transactions and the gRPC transport share. */

const defaultPageEntries = 100;

const isNoPattern = z.refine<string>(prefix => !isPattern(prefix), { error: patternProblem });

const text = z.string({ error: 'expected a string' });
export const streamName = text.refine(isStreamName, { error: `expected ${streamNameRule}` });
const nameStart = text.refine(start => start === '' || isStreamName(start), {
  error: `expected the start of a name, which has ${streamNameRule}`,
});
const streamPrefix = nameStart.check(isNoPattern);
export const nonEmptyPrefix = streamName.check(isNoPattern);
export const consumerName = text.refine(isConsumerName, { error: `expected ${consumerNameRule}` });
export const historyName = text.regex(/^[\w-]{1,16}$/, {
  error: 'expected the "history" of an earlier response',
});
export const seqParam = (min: number) => integerParam({ min, max: Number.MAX_SAFE_INTEGER });

const timeParam = z.iso
  .datetime({
    offset: true,
    error: 'expected an RFC 3339 time such as 2027-01-31T14:00:00Z; in a URL, write + as %2B',
  })
  .transform(time => Date.parse(time));

export const streamFilterFields = {
  stream: streamName.optional(),
  prefix: streamPrefix.optional(),
};

export function checkStreamFilter(
  { stream, prefix }: StreamFilter,
  context: z.RefinementCtx,
): void {
  if (stream === undefined || prefix === undefined) return;
  context.addIssue({
    code: 'custom',
    path: ['prefix'],
    message: 'which cannot be combined with "stream"',
  });
}

export type AppendTarget = {
  readonly stream?: string | undefined;
  readonly after?: number | undefined;
  readonly history?: string | undefined;
};

export function checkAppendTarget(
  { stream, after, history }: AppendTarget,
  context: z.RefinementCtx,
): void {
  if (after !== undefined && stream === undefined)
    context.addIssue({ code: 'custom', path: ['after'], message: 'which needs "stream"' });
  if (history !== undefined && after === undefined)
    context.addIssue({ code: 'custom', path: ['history'], message: 'which needs "after"' });
}

export const appendQuery = z
  .strictObject({
    stream: streamName.optional(),
    after: seqParam(0).optional(),
    history: historyName.optional(),
  })
  .superRefine(checkAppendTarget);

function checkBoundedFields(
  {
    consistency,
    maxStalenessMs,
    minIndex,
  }: Pick<LeaderRange, 'consistency' | 'maxStalenessMs' | 'minIndex'>,
  context: z.RefinementCtx,
): void {
  checkReadOptions({ consistency, maxStalenessMs }, context);
  if (minIndex === undefined || consistency === 'bounded') return;
  const message = 'but only consistency=bounded accepts it';
  context.addIssue({ code: 'custom', path: ['minIndex'], message });
}

function checkAfter(
  query: Parameters<typeof findAfterConflict>[0] & {
    readonly [Name in 'consistency' | 'server']?: unknown;
  },
  context: z.RefinementCtx,
): void {
  const mayLag = query.server !== undefined || query.consistency === 'bounded';
  const conflict =
    mayLag && query.after !== undefined
      ? 'cannot be combined with "server" or "bounded", because lag would look like a loss'
      : findAfterConflict(query);
  if (conflict) context.addIssue({ code: 'custom', path: ['after'], message: `which ${conflict}` });
}

const tailFields = {
  from: seqParam(1).optional(),
  after: integerParam({ min: 0, max: Number.MAX_SAFE_INTEGER - 1 }).optional(),
  history: historyName.optional(),
  asOf: seqParam(0).optional(),
  allowTruncated: booleanParam().optional(),
  ...streamFilterFields,
  since: timeParam.optional(),
};
export const tailQuery = z
  .strictObject({ ...tailFields, beganAfter: seqParam(0).optional() })
  .superRefine(checkStreamFilter)
  .superRefine(checkAfter)
  .refine(query => query.beganAfter === undefined || endsWithStream(query), {
    path: ['beganAfter'],
    error: 'which needs "stream" with "from" or "after", and no "allowTruncated"',
  });
export type TailQuery = z.output<typeof tailQuery>;

export const pageQuery = z
  .strictObject({
    ...tailFields,
    until: timeParam.optional(),
    order: z.enum(['ascend', 'descend']).default('ascend'),
    limit: integerParam({ min: 1, max: pageMaxEntries }).default(defaultPageEntries),
    grouped: booleanParam().default(false),
    consistency: z.enum(['lease', 'quorum', 'bounded']).optional(),
    maxStalenessMs: readOptionFields.maxStalenessMs,
    minIndex: readOptionFields.minIndex,
    server: z.string().min(1, { error: 'expected the name of a server' }).optional(),
  })
  .superRefine(checkStreamFilter)
  .superRefine(checkBoundedFields)
  .superRefine(checkAfter)
  .refine(({ since, until }) => since === undefined || until === undefined || since <= until, {
    path: ['until'],
    error: 'which is earlier than "since"',
  })
  .refine(({ consistency, server }) => consistency === undefined || server === undefined, {
    path: ['server'],
    error: 'which cannot be combined with "consistency", because the leader serves such a read',
  });
export type PageQuery = z.output<typeof pageQuery>;

const smallPageQuery = pageQuery
  .refine(({ limit }) => limit <= mergedReadLimits.pageEntries, {
    path: ['limit'],
    error: `expected at most ${mergedReadLimits.pageEntries}`,
  })
  .refine(({ consistency = 'lease', server }) => consistency === 'lease' && server === undefined, {
    error: 'expected no "server", and no "consistency" other than "lease"',
  });
const pageRange = z
  .record(z.string(), z.union([z.string(), z.number(), z.boolean()]))
  .transform((parameters): unknown => {
    const texts: Record<string, string> = {};
    for (const name in parameters) texts[name] = String(parameters[name]);
    return texts;
  })
  .pipe(smallPageQuery);
export const pageRangesSchema = z.strictObject({
  ranges: z.array(pageRange).min(1).max(mergedReadLimits.ranges),
});

export const streamsQuery = z.strictObject({
  prefix: streamPrefix.default(''),
  start: nameStart.default(''),
  limit: pageLimitParam(),
});
export const consumersQuery = z.strictObject({ name: consumerName.optional() });

const awaitedConsumer = z
  .strictObject({
    name: consumerName,
    ...streamFilterFields,
    next: z.int().min(0),
    from: z.int().min(1),
    history: historyName.optional(),
  })
  .superRefine(checkStreamFilter);
export const consumerWaitSchema = z
  .strictObject({
    consumers: z.array(awaitedConsumer).min(1).max(awaitedConsumersMax),
    waitMs: z.int().min(0).max(consumerWaitMaxMs),
    consistency: z.enum(['lease', 'bounded']).optional(),
    maxStalenessMs: z.int().min(1).max(stalenessMaxMs).optional(),
    minIndex: z.int().min(1).optional(),
  })
  .superRefine(checkBoundedFields);
export type ConsumerWait = z.output<typeof consumerWaitSchema>;

const eventSeq = seqParam(0);
/** The ID of a tail's event: a sequence number, perhaps with its history and its stream's origin. */
export const tailEventId = customParam(id => {
  const [, digits, history, origin] =
    /^([^@]+)(?:@([\w-]{1,16})(?:\.(\d{1,16}))?)?$/.exec(id) ?? [];
  const seq = eventSeq.safeParse(digits).data;
  return seq === undefined
    ? undefined
    : { seq, history, beganAfter: eventSeq.safeParse(origin).data };
}, 'the ID of an event, such as 17 or 17@0');
export type TailEventId = z.output<typeof tailEventId>;
