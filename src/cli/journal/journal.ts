import { routeRequest } from '../../api/calls/route-request.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { findJsonMember } from '../../common/codec/json-member.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { readWatch } from '../../sdk/client/grpc-streams.ts';
import { type Api, createApiRunner } from '../support/api.ts';
import { Gateway } from '../support/gateway.ts';

export const withJournal = createApiRunner(() => import('../../gateway/journal/routes.ts'));

/** `data` is the JSON text as it was stored. It is never parsed, so numbers keep their precision. */
export type Entry = { readonly seq: number; readonly term: number; readonly data: string };

/** Appends a JSON array exactly once, retrying for `timeoutMs`, and returns its sequence numbers. */
export async function appendEntries(api: Api, array: Buffer, timeoutMs: number) {
  const maxBytes = api.servers?.configuration.limits.bodyMaxBytes ?? array.length;
  if (array.length > maxBytes) {
    const detail = `the request has ${array.length} bytes; limits.bodyMaxBytes is ${maxBytes}`;
    throw new RequestProblem('tooLarge', detail, 'Send smaller objects.');
  }
  try {
    return await api.call(
      'POST /put_all',
      { text: array.toString(), expects: 'first' },
      { timeoutMs },
    );
  } catch (error) {
    // `put` reports the error itself, together with what it has stored.
    throw api.target instanceof Gateway ? api.target.addAdvice(error) : error;
  }
}

/** `firstKept` and `last` are the bounds of the whole journal. */
export async function readPage(api: Api, from: number, limit: number) {
  const text = await api.callForText('GET /v1/entries', {
    query: { from, limit },
    expects: 'first_kept',
  });
  const { first_kept: firstKept, last }: Record<'first_kept' | 'last', number> = JSON.parse(text);
  const entries = splitJsonArray(findJsonMember(Buffer.from(text), 'entries') ?? Buffer.of());
  return { entries: entries.map(parseEntry), firstKept, last };
}

/** Yields each entry after a sequence number once. Reconnects for as long as it takes. */
export async function* followEntries(
  { target }: Api,
  after: number,
): AsyncGenerator<readonly Entry[]> {
  if (target instanceof Gateway) return yield* followAtGateway(target, after);
  const subject = { machine: 'journal', filter: {}, after } as const;
  const batches = readWatch(target.client, subject, new AbortController().signal, entry => ({
    ...entry,
    data: decodeUtf8Bytes(entry.data),
  }));
  for await (const { changes } of batches) yield changes;
}

function followAtGateway(gateway: Gateway, after: number): AsyncGenerator<readonly Entry[]> {
  let cursor = after;
  // Any other event yields an empty list, which tells the session that it is connected.
  return gateway.follow(async function* (signal) {
    const request = routeRequest('GET /v1/entries/tail', { query: { from: cursor + 1 } });
    for await (const { event, data } of gateway.streamEvents(request, signal)) {
      const entries = event === 'entry' ? [parseEntry(Buffer.from(data))] : [];
      cursor = entries[0]?.seq ?? cursor;
      yield entries;
    }
  });
}

function parseEntry(json: Uint8Array): Entry {
  const { seq, term } = JSON.parse(decodeUtf8Bytes(json));
  return { seq, term, data: decodeUtf8Bytes(findJsonMember(json, 'data') ?? Buffer.of()) };
}
