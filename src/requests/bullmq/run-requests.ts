import pLimit from 'p-limit';
import { z } from 'zod';
import type { BullOperation, BullQuery } from '../../api/bullmq/requests.ts';
import { validateWithJobs } from '../../api/core/validate.ts';
import { fieldSchemas } from '../../client/arguments/codec-schema.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { FieldCodecs } from '../../common/codec/codec.ts';
import { fields } from '../../common/codec/codecs.ts';
import { system } from '../../common/platform/system.ts';
import { runToEnd, type Steps } from '../../common/steps.ts';
import { bullmq } from '../../machines/bullmq/machine.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';

/* Runs the BullMQ backend's requests, in a gateway or in a client that uses gRPC. */

type Rules = Readonly<Record<string, { readonly input: FieldCodecs }>>;

/** BullMQ's terms for the fields whose limits an application can reach. */
const fieldDescriptions = new Map([
  ['data', "the JSON of the job's data"],
  ['result', "the JSON of the job's return value"],
  ['progress', "the JSON of the job's progress"],
  ['options', "the JSON of the job's options"],
  ['queue', 'the queue name'],
]);

const describePath = (path: string): string =>
  fieldDescriptions.get(path.slice(path.lastIndexOf('.') + 1)) ?? `the BullMQ call's "${path}"`;

/** Returns a function that validates a call of one of the rules. Its schema is built on first use. */
function createParser<Call>(tag: 'op' | 'query', rules: Rules): (call: unknown) => Steps<Call> {
  let schema: z.ZodType | undefined;
  const build = (): z.ZodType => {
    const [first, ...rest] = Object.entries(rules).map(([name, { input }]) =>
      z.strictObject({ [tag]: z.literal(`bullmq.${name}`), ...fieldSchemas(fields(input)) }),
    );
    return first === undefined ? z.never() : z.discriminatedUnion(tag, [first, ...rest]);
  };
  return call => {
    schema ??= build();
    return validateWithJobs(schema, call, {
      code: 'wrongShape',
      describePath,
      noun: 'field',
      hint: 'See the limits in docs/reference/bullmq.md.',
    }) as Steps<Call>;
  };
}

const parseOperation = createParser<BullOperation>('op', bullmq.operations);
const parseQuery = createParser<BullQuery>('query', bullmq.queries);

export function* parseOperations(operations: readonly unknown[]): Steps<Transaction> {
  const success: BullOperation[] = [];
  for (const operation of operations) {
    yield;
    success.push(yield* parseOperation(operation));
  }
  return { compare: [], success, failure: [] };
}

/** The pages of one request that are read at once. A page can have thousands of items. */
const concurrentPagesMax = 4;

/** After a failure, it does not read the pages that are still waiting. */
export async function runQueries(
  client: Pick<ClusterClient, 'query'>,
  queries: readonly unknown[],
  timeoutMs: number,
): Promise<readonly object[]> {
  const endsAtMs = system.now() + timeoutMs;
  const run = async ({ query, ...input }: BullQuery): Promise<object> => {
    const leftMs = Math.max(1, Math.ceil(endsAtMs - system.now()));
    return (await client.query(query, input, { consistency: 'lease' }, leftMs)).answer;
  };
  const parsed = queries.map(call => runToEnd(parseQuery(call)));
  const limit = pLimit(concurrentPagesMax);
  try {
    return await Promise.all(parsed.map(query => (isPage(query) ? limit(run, query) : run(query))));
  } finally {
    limit.clearQueue();
  }
}

export const isPage = (query: unknown): boolean =>
  query instanceof Object && ('limit' in query || 'pages' in query || 'ids' in query);
