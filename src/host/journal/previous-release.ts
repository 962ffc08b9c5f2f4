import { readItems } from '../../formats/journal-json.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import { readPage } from './journal-page.ts';
import { type SelectRequest, startRead, startSelect } from './journal-queries.ts';
import type { JournalSources } from './journal-reader.ts';
import type { PageCache } from './page-cache.ts';

/* The clients of the previous release take a record for each entry, and look for gaps themselves. */

export const startRecordSelect = (
  sources: JournalSources,
  request: SelectRequest,
  withheldBytes = 0,
): (() => Promise<QueryResult<'journal.selectStreams'>>) =>
  startSelect(sources, request, range => readPage(sources, range, withheldBytes));

/** Serves their `after`. */
export function startContinuation(
  sources: JournalSources,
  cache: PageCache,
  request: SelectRequest & { readonly stream: string },
  withheldBytes = 0,
): () => Promise<QueryResult<'journal.continueStream'>> {
  const read = startRead(sources, cache, { ...request, continuesStream: true }, withheldBytes);
  return async () => {
    const { json, loss, ...bounds } = await read();
    const entries = readItems(json) as QueryResult<'journal.continueStream'>['entries'];
    return { ...bounds, entries, loss: loss?.cause };
  };
}
