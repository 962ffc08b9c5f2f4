import type { z } from 'zod';
import type { retentionList } from '../api/schemas/journal.ts';
import type { ClusterClient } from '../client/cluster-client.ts';
import { isUnknownQuery } from '../client/read/select-entries.ts';
import { startTimeLimit } from '../common/platform/time-limit.ts';
import type { QueryResult } from '../machines/runtime/registry.ts';
import { trimLevelError } from './journal-trim.ts';

type Client = Pick<ClusterClient, 'query'>;
type RetentionList = z.output<typeof retentionList>;
type Group = QueryResult<'journal.usage'>['groups'][number];

const linearizable = { consistency: 'lease' } as const;

/** Returns the body of `GET /v1/retention`. */
export async function listRetention(client: Client, timeoutMs: number): Promise<RetentionList> {
  const timeLeftMs = startTimeLimit(timeoutMs);
  const usage = await client
    .query('journal.usage', {}, linearizable, timeoutMs)
    .catch((error: unknown) => (isUnknownQuery(error) ? undefined : Promise.reject(error)));
  if (usage === undefined) return await listOnOldServer(client, timeLeftMs());
  const { groups, largest, isComplete } = usage.answer;
  const [rest, ...rules] = groups as [Group, ...Group[]];
  return {
    rules: rules.map(rule => ({
      prefix: rule.prefix,
      max_age_ms: rule.maxAgeMs ?? 0,
      max_bytes: rule.maxBytes,
      ...describeContent(rule),
    })),
    rest: { max_age_ms: rest.maxAgeMs, ...describeContent(rest) },
    max_bytes: rest.maxBytes,
    largest: largest.map(({ prefix, sizeBytes }) => ({ prefix, size_bytes: sizeBytes })),
    ...(!isComplete && { measuring: true }),
  };
}

const describeContent = ({ sizeBytes, oldest }: Group) => ({
  size_bytes: sizeBytes,
  oldest: oldest && { seq: oldest.seq, time: new Date(oldest.wallMs).toISOString() },
});

async function listOnOldServer(client: Client, timeoutMs: number): Promise<RetentionList> {
  const { answer } = await client
    .query('journal.rules', {}, linearizable, timeoutMs)
    .catch((error: unknown) => Promise.reject(isUnknownQuery(error) ? trimLevelError() : error));
  return { rules: answer.rules.map(({ prefix, maxAgeMs }) => ({ prefix, max_age_ms: maxAgeMs })) };
}
