import { isHole } from '../../formats/journal-batch.ts';
import { writeItems } from '../../formats/journal-json.ts';
import type { JsonItems } from './entry-run.ts';
import {
  describeStart,
  fillPage,
  type PagePlan,
  type PageRequest,
  type PageStart,
  planPage,
} from './journal-page.ts';
import { ifUnreadable, type JournalSources } from './journal-reader.ts';
import type { PageCache } from './page-cache.ts';

export type EncodedPage = PageStart & Pick<JsonItems, 'json' | 'next'>;

/** Like `readPage`, but returns JSON without holes, and takes it from the cache if possible. */
export async function readJsonPage(
  sources: JournalSources,
  cache: PageCache,
  request: PageRequest,
  withheldBytes = 0,
): Promise<EncodedPage> {
  let plan = planPage(sources, request, withheldBytes);
  let items = cache.read(plan);
  const missing = items === undefined ? cache.planMissing(plan) : undefined;
  if (missing !== undefined) {
    const store = cache.prepareStore(missing);
    // The page may be readable although a neighbouring entry is not.
    await fillPage(sources, missing).then(store, ifUnreadable(undefined));
    // A trim may have been applied meanwhile.
    plan = planPage(sources, request, withheldBytes);
    items = cache.cut(plan);
  }
  const { json, next, streams } = items ?? (await readUncached(sources, cache, plan));
  if (withheldBytes > 0 && json.length >= withheldBytes)
    return readJsonPage(sources, cache, { ...request, limit: 0 });
  const start = await describeStart(sources, plan, request, { streams, next });
  return { json, next, ...start };
}

async function readUncached(
  sources: JournalSources,
  cache: PageCache,
  plan: PagePlan,
): Promise<JsonItems> {
  const { selection, limit } = plan;
  // Entries without a stream filter are cached only in blocks.
  const store = selection.stream === undefined ? undefined : cache.prepareStore(plan);
  const page = await fillPage(sources, plan);
  const stored = store?.(page)?.cut(selection, limit);
  if (stored !== undefined) return stored;
  const entries = page.entries.filter(entry => !isHole(entry));
  return {
    json: writeItems(entries),
    next: page.next,
    streams: entries.map(({ stream }) => stream),
  };
}
