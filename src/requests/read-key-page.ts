import { toItemBody } from '../api/kv/item-body.ts';
import { formatCursor } from '../api/kv/key-cursor.ts';
import { type ListQuery, toRangeQuery } from '../api/kv/list-query.ts';
import type { ClusterClient } from '../client/cluster-client.ts';

/** Reads one page of keys. Returns the body of `GET /v1/kv`. */
export async function readKeyPage(client: ClusterClient, query: ListQuery, timeoutMs: number) {
  const { consistency, maxStalenessMs, minIndex, server } = query;
  const readOptions = { consistency, maxStalenessMs, minIndex, server };
  const page = await client.query('keys.range', toRangeQuery(query), readOptions, timeoutMs);
  const { items, next, isMore, revision, oldest } = page.answer;
  // The query counts keys from the cursor onward, so only the first page has the total.
  const isFirst = typeof query.cursor !== 'object';
  const body = {
    keys: items.map(toItemBody),
    ...(isFirst ? { count: page.answer.count } : {}),
    more: isMore,
    revision,
    oldest_revision: oldest,
    cursor: next === undefined ? null : formatCursor({ revision, start: next }),
  };
  return { body, view: page.view };
}
