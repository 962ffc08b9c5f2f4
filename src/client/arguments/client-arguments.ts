import { z } from 'zod';
import {
  assertArgument,
  functionSchema,
  optionsSchema,
  stringSchema,
} from '../../common/errors/arguments.ts';
import { idempotencyShape } from '../../machines/runtime/command.ts';
import { filterCodec, queryCodec, queryNames, watchNames } from '../../machines/runtime/query.ts';
import { transactionShape } from '../../machines/runtime/transaction.ts';
import { codecSchema, integerSchema, nameSchema } from './codec-schema.ts';

/** `Infinity` is allowed: the client caps a timeout at the longest timer of Node.js. */
export const durationSchema = z.custom(
  value => typeof value === 'number' && value >= 0,
  'expected milliseconds, 0 or more',
);

const timeoutMs = durationSchema;
const id = stringSchema;
const servers = z.array(z.object({ id, host: stringSchema, port: integerSchema(1, 65_535) }));
const range = optionsSchema({ from: integerSchema(0), limit: integerSchema(0) });
const memberChange = z.discriminatedUnion('type', [
  optionsSchema({ type: z.literal('put'), id, address: stringSchema }),
  optionsSchema({ type: z.literal('remove'), id }),
  optionsSchema({ type: z.literal('replace'), id, directoryId: stringSchema }),
]);

/** Returns a function that checks the arguments of `call` against `parameters`, in their order. */
export function signature(call: string, parameters: Readonly<Record<string, z.ZodType>>) {
  const entries = Object.entries(parameters);
  return (...values: readonly unknown[]): void => {
    for (const [index, [name, schema]] of entries.entries()) {
      assertArgument(call, name, schema, values[index]);
    }
  };
}

const checkQuery = signature('ClusterClient.query', {
  name: nameSchema(queryNames),
  options: optionsSchema({
    consistency: nameSchema(['lease', 'quorum', 'bounded', 'local']),
    maxStalenessMs: durationSchema.optional(),
    minIndex: integerSchema(0).optional(),
    server: id.optional(),
  }),
  timeoutMs,
});

const checkWatch = signature('ClusterClient.watch', {
  options: optionsSchema({
    machine: nameSchema(watchNames),
    filter: z.object({}),
    after: integerSchema(0),
    onChanges: functionSchema,
    onEnd: functionSchema,
  }),
});

/** The argument checks of each `ClusterClient` method. Each throws an InvalidArgumentError. */
export const clientChecks = {
  create: signature('new ClusterClient', {
    options: optionsSchema({
      clusterName: stringSchema,
      servers: servers.min(1),
      pendingMaxBytes: integerSchema(1),
      stallMs: durationSchema,
      connectsAtOnce: z.boolean().optional(),
    }),
  }),
  transact: signature('ClusterClient.transact', {
    transaction: z.lazy(() => codecSchema(transactionShape)),
    options: optionsSchema({ timeoutMs, idempotency: codecSchema(idempotencyShape) }),
  }),
  query(name: string, query: unknown, demand: unknown, timeout: unknown): void {
    checkQuery(name, demand, timeout);
    assertArgument('ClusterClient.query', 'query', codecSchema(queryCodec(name)), query);
  },
  watch(options: { readonly machine: string; readonly filter: unknown }): void {
    checkWatch(options);
    const schema = codecSchema(filterCodec(options.machine));
    assertArgument('ClusterClient.watch', 'options.filter', schema, options.filter);
  },
  registerGateway: signature('ClusterClient.registerGateway', {
    gateway: optionsSchema({ url: stringSchema.optional(), server: id.optional() }),
  }),
  setSeedServers: signature('ClusterClient.setSeedServers', { servers }),
  readEntries: signature('ClusterClient.readEntries', { range, timeoutMs }),
  readEntriesAt: signature('ClusterClient.readEntriesAt', { server: id, range, timeoutMs }),
  openWork: signature('ClusterClient.openWork', {
    listener: z.object({ opened: functionSchema, replied: functionSchema }),
  }),
  transferLeadership: signature('ClusterClient.transferLeadership', {
    to: id.optional(),
    timeoutMs,
  }),
  changeMembers: signature('ClusterClient.changeMembers', {
    changes: z.array(memberChange),
    timeoutMs,
  }),
  currentConfig: signature('ClusterClient.currentConfig', { timeoutMs }),
  hasDataDirectory: signature('ClusterClient.hasDataDirectory', {
    member: z.object({ id, directoryId: stringSchema.optional() }),
  }),
  member: signature('ClusterClient.member', { name: id, timeoutMs }),
  describe: signature('ClusterClient.describe', {
    server: id,
    timeoutMs,
    options: optionsSchema({ wantsQueues: z.boolean().optional() }),
  }),
};
