import type { TrimBody } from '../../api/journal-trim.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { findJsonMember } from '../../common/codec/json-member.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import type { Gateway } from '../support/gateway.ts';
import type { Entry, Journal } from './journal.ts';

/** The journal, reached through the HTTP API. */
export const createGatewayJournal = (gateway: Gateway): Journal => ({
  append: (array, _count, timeoutMs) =>
    gateway
      .write<{ readonly first: number; readonly last: number }>(
        { method: 'POST', path: '/put_all', body: array.toString(), expects: 'first' },
        { timeoutMs },
      )
      .catch((error: unknown) => {
        // `put` reports the error itself, together with what it has stored.
        throw gateway.addAdvice(error);
      }),
  async read(from, limit) {
    const text = await gateway.readText(`/v1/entries?from=${from}&limit=${limit}`, 'first_kept');
    const { first_kept: firstKept, last } = JSON.parse(text);
    const entries = splitJsonArray(findJsonMember(Buffer.from(text), 'entries') ?? Buffer.of());
    return { entries: entries.map(parseEntry), firstKept, last };
  },
  async trim(request) {
    const body = JSON.stringify(request);
    const { trimmed, first_kept, last } = await gateway.write<TrimBody>({
      method: 'POST',
      path: '/v1/entries/trim',
      body,
      expects: 'trimmed',
    });
    return { trimmed, first_kept, last };
  },
  follow(after) {
    let cursor = after;
    // Any other event yields an empty list, which tells the session that it is connected.
    return gateway.follow(async function* (signal) {
      const events = gateway.streamEvents(`/v1/entries/tail?from=${cursor + 1}`, signal);
      for await (const { event, data } of events) {
        const entries = event === 'entry' ? [parseEntry(Buffer.from(data))] : [];
        cursor = entries[0]?.seq ?? cursor;
        yield entries;
      }
    });
  },
});

function parseEntry(json: Uint8Array): Entry {
  const { seq, term } = JSON.parse(decodeUtf8Bytes(json));
  return { seq, term, data: decodeUtf8Bytes(findJsonMember(json, 'data') ?? Buffer.of()) };
}
