import { RequestProblem } from '../../api/core/problem.ts';
import { journalGroup } from '../../api/routes/journal.ts';
import type { JournalPage } from '../../client/read/journal-page.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { type Route, route } from '../http/route.ts';

/** Builds the JSON by concatenation, so entries keep their exact bytes, including large numbers. */
function serializePage(page: JournalPage, from: number, isLocal: boolean): string {
  const entries = page.entries.map(
    ({ seq, term, data }) => `{"seq":${seq},"term":${term},"data":${decodeUtf8Bytes(data)}}`,
  );
  const lastPageSeq = page.entries.at(-1)?.seq ?? Math.max(from, page.firstKept) - 1;
  const nextSeq = lastPageSeq < page.lastSeq ? lastPageSeq + 1 : null;
  const viewField = isLocal
    ? `,"view":${JSON.stringify({
        server: page.server,
        applied: page.appliedIndex,
        known_commit: page.knownCommitIndex,
        behind: Math.max(0, page.knownCommitIndex - page.appliedIndex),
      })}`
    : '';
  const firstKeptField = `"first_kept":${page.firstKept}`;
  return `{"entries":[${entries.join(',')}],"next":${nextSeq},"last":${page.lastSeq},${firstKeptField}${viewField}}`;
}

/** Routes to read journal entries and to check whether a batch committed. */
export const entriesRoutes: readonly Route[] = [
  route(journalGroup, 'GET /v1/entries', async (ctx, { client }, { query, deadlineMs }) => {
    const { server, ...range } = query;
    const page =
      server === undefined
        ? await client.readEntries(range, deadlineMs)
        : await client.readEntriesAt(server, range, deadlineMs);
    ctx.type = 'application/json';
    ctx.body = serializePage(page, range.from, server !== undefined);
  }),
  route(journalGroup, 'GET /v1/batches/{uuid}', async (ctx, { client }, { params, deadlineMs }) => {
    const { uuid: batch } = params;
    const readOptions = { consistency: 'lease' } as const;
    const { answer, view } = await client.query(
      'journal.batch',
      { batchId: batch },
      readOptions,
      deadlineMs,
    );
    if (answer.found !== undefined) {
      const { first, last, term, index } = answer.found;
      const count = last - first + 1;
      ctx.body = { batch, state: 'committed', count, first, last, term, index };
      return;
    }
    const detail =
      `the batch is not among the latest ${answer.rememberedCount} batches at log index ` +
      `${view.appliedIndex}; if it is still in flight, it may yet commit`;
    const hint = "Check again after the write's deadline, or retry with its Idempotency-Key.";
    // The batch's outcome is unknown: it may be in flight, or too old to be tracked.
    const extraFields = { batch, state: 'not found', outcome: 'unknown' };
    throw new RequestProblem('batchNotFound', detail, hint, extraFields);
  }),
];
