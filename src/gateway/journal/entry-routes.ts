import { z } from 'zod';
import { integerParam } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import type { JournalPage } from '../../client/read/journal-page.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { type Route, route } from '../http/route.ts';

const defaultLimit = 100;
const limitMax = 10_000;
/**
 * Maximum characters in a batch ID. It fits the UUIDs that the gateway generates, and keeps the ID
 * within 256 bytes of UTF-8.
 */
const batchIdMaxLength = 64;

const readEntriesRoute = route({
  method: 'get',
  path: '/v1/entries',
  permission: 'journal:read',
  query: z.strictObject({
    from: integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER }).default(1),
    limit: integerParam({ min: 1, max: limitMax }).default(defaultLimit),
    server: z.string().min(1, { error: 'expected the name of a server' }).optional(),
  }),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { server, ...range } = query;
    const page =
      server === undefined
        ? await client.readEntries(range, deadlineMs)
        : await client.readEntriesAt(server, range, deadlineMs);
    ctx.type = 'application/json';
    ctx.body = serializePage(page, range.from, server !== undefined);
  },
});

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

const batchStatusRoute = route({
  method: 'get',
  path: '/v1/batches/:uuid',
  permission: 'journal:read',
  params: z.strictObject({ uuid: z.string().max(batchIdMaxLength) }),
  async handle(ctx, { client }, { params, deadlineMs }) {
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
  },
});

/** Routes to read journal entries and to check whether a batch committed. */
export const entriesRoutes: readonly Route[] = [readEntriesRoute, batchStatusRoute];
