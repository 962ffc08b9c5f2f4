import { z } from 'zod';
import {
  assertArgument,
  type FieldSchemas,
  functionSchema,
  optionsSchema,
  stringSchema,
} from '../../common/errors/arguments.ts';
import { assertSecrets } from '../../common/errors/invalid-argument.ts';
import { isPattern, patternProblem } from '../../common/journal-filter.ts';
import { findAfterConflict } from '../../common/journal-position.ts';
import { historyCodec } from '../../machines/journal/state.ts';
import { streamFilterFields } from '../../machines/journal/streams.ts';
import { idempotencyCodec } from '../../machines/runtime/command.ts';
import { filterCodec, queryCodec, queryNames, watchNames } from '../../machines/runtime/query.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { transactionCodec } from '../../machines/runtime/transaction.ts';
import type { Door } from '../../transport/generated/gossipraft/Door.ts';
import { permissionNames } from '../../transport/wire/access.ts';
import type { ClusterClientOptions } from '../cluster-links.ts';
import type { DescribeOptions, TransactOptions, WatchArgument } from '../method-options.ts';
import type { ReadOptions } from '../read/query.ts';
import type { JournalRange, LeaderRange } from '../read/select-entries.ts';
import { codecSchema, integerSchema, nameSchema } from './codec-schema.ts';

/**
 * A duration in milliseconds. `Infinity` is allowed, because the client caps timeouts at the
 * maximum delay of `setTimeout`.
 */
export const durationSchema = z.custom(
  value => typeof value === 'number' && value >= 0,
  'expected milliseconds, 0 or more',
);

const timeoutSchema = durationSchema;
const idSchema = stringSchema;
const serversSchema = z.array(
  z.object({ id: idSchema, host: stringSchema, port: integerSchema(1, 65_535) }),
);
const journalRangeFields = {
  from: integerSchema(0),
  limit: integerSchema(0),
  stream: codecSchema(streamFilterFields.stream).exactOptional(),
  prefix: codecSchema(streamFilterFields.prefix)
    .refine(prefix => !isPattern(String(prefix)), { error: patternProblem })
    .exactOptional(),
  sinceMs: z.int().exactOptional(),
  untilMs: z.int().exactOptional(),
  isDescending: z.boolean().optional(),
  isGrouped: z.boolean().optional(),
  history: codecSchema(historyCodec).optional(),
  continuesStream: z.boolean().optional(),
  asOf: integerSchema(0).optional(),
  beganAfter: integerSchema(0).optional(),
  allowTruncated: z.boolean().optional(),
} satisfies FieldSchemas<JournalRange>;
const hasContinuableStream = z.refine<{ readonly [Name in keyof JournalRange]?: unknown }>(
  ({ continuesStream, stream, isDescending, allowTruncated }) =>
    !continuesStream ||
    !findAfterConflict({ after: 0, stream, order: isDescending && 'descend', allowTruncated }),
  {
    path: ['continuesStream'],
    error: 'which needs "stream" and ascending order, without "allowTruncated"',
  },
);
const memberChangeSchema = z.discriminatedUnion('type', [
  optionsSchema({
    type: z.literal('put'),
    id: idSchema,
    address: stringSchema,
    isForced: z.boolean().optional(),
  }),
  optionsSchema({ type: z.literal('remove'), id: idSchema, isForced: z.boolean().optional() }),
  optionsSchema({ type: z.literal('replace'), id: idSchema, directoryId: stringSchema }),
  optionsSchema({ type: z.literal('setVoter'), id: idSchema, isVoter: z.boolean() }),
]);

/** Returns a function that checks the arguments of `call` against `parameters`, in their order. */
export function createArgumentCheck(call: string, parameters: Readonly<Record<string, z.ZodType>>) {
  const entries = Object.entries(parameters);
  return (...values: readonly unknown[]): void => {
    for (const [index, [name, schema]] of entries.entries()) {
      assertArgument(call, name, schema, values[index]);
    }
  };
}

const checkOptions = createArgumentCheck('new ClusterClient', {
  options: optionsSchema({
    clusterName: stringSchema,
    servers: serversSchema.min(1),
    pendingMaxBytes: integerSchema(1),
    stallMs: durationSchema,
    connectsAtOnce: z.boolean().optional(),
    security: z.unknown().optional(),
  } satisfies FieldSchemas<ClusterClientOptions>),
});

const checkSecurity = createArgumentCheck('new ClusterClient', {
  'options.security': optionsSchema({
    token: stringSchema,
    ca: stringSchema,
    caFile: z.object({ path: stringSchema, version: stringSchema }),
    identity: z.object({
      kind: nameSchema(['server', 'gateway', 'user']),
      name: idSchema.optional(),
    }),
    isGateway: z.boolean(),
    path: stringSchema,
    security: z.object({ mode: stringSchema, tls: stringSchema }),
  })
    .partial()
    .optional(),
});

const checkQuery = createArgumentCheck('ClusterClient.query', {
  name: nameSchema(queryNames),
  options: optionsSchema({
    consistency: nameSchema(['lease', 'quorum', 'bounded', 'local']),
    maxStalenessMs: durationSchema.optional(),
    minIndex: integerSchema(0).exactOptional(),
    server: idSchema.exactOptional(),
  } satisfies FieldSchemas<ReadOptions>),
  timeoutMs: timeoutSchema,
});

const checkWatch = createArgumentCheck('ClusterClient.watch', {
  options: optionsSchema({
    machine: nameSchema(watchNames),
    filter: z.object({}),
    after: integerSchema(0),
    reader: optionsSchema({
      asOf: integerSchema(0).optional(),
      beganAfter: integerSchema(0).optional(),
      continuesStream: z.boolean().optional(),
      allowTruncated: z.boolean().optional(),
    }).optional(),
    onChanges: functionSchema,
    onEnd: functionSchema.optional(),
  } satisfies FieldSchemas<WatchArgument<WatchName>>),
});

/** The argument checks of each `ClusterClient` method. Each throws an InvalidArgumentError. */
export const clientArgumentChecks = {
  create(options: { readonly security?: unknown }): void {
    checkOptions(options);
    assertSecrets('new ClusterClient', 'options.security', options.security ?? {});
    checkSecurity(options.security);
  },
  transact: createArgumentCheck('ClusterClient.transact', {
    transaction: z.lazy(() => codecSchema(transactionCodec)),
    options: optionsSchema({
      timeoutMs: timeoutSchema,
      idempotency: codecSchema(idempotencyCodec).exactOptional(),
    } satisfies FieldSchemas<TransactOptions>),
  }),
  query(name: string, query: unknown, options: unknown, timeout: unknown): void {
    checkQuery(name, options, timeout);
    assertArgument('ClusterClient.query', 'query', codecSchema(queryCodec(name)), query);
  },
  watch(options: { readonly machine: string; readonly filter: unknown }): void {
    checkWatch(options);
    const schema = codecSchema(filterCodec(options.machine));
    assertArgument('ClusterClient.watch', 'options.filter', schema, options.filter);
  },
  authorize: createArgumentCheck('ClusterClient.authorize', {
    permission: nameSchema([...permissionNames]),
    timeoutMs: timeoutSchema,
  }),
  registerGateway: createArgumentCheck('ClusterClient.registerGateway', {
    gateway: optionsSchema({
      url: stringSchema.optional(),
      certificates: z.array(z.object({})).optional(),
      fileProblem: stringSchema.optional(),
      server: idSchema.optional(),
    } satisfies FieldSchemas<Omit<Door, '_server'>>),
  }),
  setSeedServers: createArgumentCheck('ClusterClient.setSeedServers', { servers: serversSchema }),
  readEntries: createArgumentCheck('ClusterClient.readEntries', {
    range: optionsSchema({
      ...journalRangeFields,
      consistency: z.enum(['lease', 'quorum', 'bounded']).optional(),
      maxStalenessMs: z.number().min(0).optional(),
      minIndex: integerSchema(0).exactOptional(),
    } satisfies FieldSchemas<LeaderRange>).check(hasContinuableStream),
    timeoutMs: timeoutSchema,
  }),
  readEntriesAt: createArgumentCheck('ClusterClient.readEntriesAt', {
    server: idSchema,
    range: optionsSchema(journalRangeFields).check(hasContinuableStream),
    timeoutMs: timeoutSchema,
  }),
  openWork: createArgumentCheck('ClusterClient.openWork', {
    listener: z.object({ opened: functionSchema, replied: functionSchema }),
  }),
  transferLeadership: createArgumentCheck('ClusterClient.transferLeadership', {
    to: idSchema.optional(),
    timeoutMs: timeoutSchema,
  }),
  changeMembers: createArgumentCheck('ClusterClient.changeMembers', {
    changes: z.array(memberChangeSchema),
    timeoutMs: timeoutSchema,
  }),
  currentConfig: createArgumentCheck('ClusterClient.currentConfig', { timeoutMs: timeoutSchema }),
  hasDataDirectory: createArgumentCheck('ClusterClient.hasDataDirectory', {
    member: z.object({ id: idSchema, directoryId: stringSchema.optional() }),
  }),
  member: createArgumentCheck('ClusterClient.member', { name: idSchema, timeoutMs: timeoutSchema }),
  describe: createArgumentCheck('ClusterClient.describe', {
    server: idSchema,
    timeoutMs: timeoutSchema,
    options: optionsSchema({
      wantsQueues: z.boolean().optional(),
      tracedIndex: z.int().min(0).optional(),
      wantsDiagnostics: z.boolean().optional(),
    } satisfies FieldSchemas<DescribeOptions>),
  }),
};
