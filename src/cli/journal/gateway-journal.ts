import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { RequestProblem } from '../../api/core/problem.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { findJsonMember } from '../../common/codec/json-member.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { readEventStream } from '../../sdk/http/event-stream.ts';
import { toError } from '../../sdk/http/http-error.ts';
import { isTransient } from '../../sdk/session/retry.ts';
import type { Gateway } from '../support/gateway.ts';
import { printNotice } from '../support/print.ts';
import type { Entry, Journal } from './journal.ts';

const retryDelayMs = 250;

/** The journal, reached through the HTTP API. */
export const createGatewayJournal = (gateway: Gateway): Journal => ({
  append: (array, _count, timeoutMs) => append(gateway, array, timeoutMs),
  async read(from, limit) {
    const text = await gateway.request(`/v1/entries?from=${from}&limit=${limit}`);
    const page = gateway.parse<{ first_kept: number; last: number }>(text, 'first_kept');
    const entries = splitJsonArray(findJsonMember(Buffer.from(text), 'entries') ?? Buffer.of());
    return { entries: entries.map(parseEntry), firstKept: page.first_kept, last: page.last };
  },
  follow: after => follow(gateway, after),
});

function parseEntry(json: Uint8Array): Entry {
  const { seq, term } = JSON.parse(decodeUtf8Bytes(json));
  return { seq, term, data: decodeUtf8Bytes(findJsonMember(json, 'data') ?? Buffer.of()) };
}

async function append(gateway: Gateway, array: Buffer, timeoutMs: number) {
  const headers = { 'content-type': 'application/json', 'idempotency-key': randomUUID() };
  const request = { method: 'POST', headers, body: array.toString() };
  const deadlineMs = performance.now() + timeoutMs;
  let mayBeStored = false;
  for (;;) {
    try {
      const text = await gateway.request('/put_all', request);
      return gateway.parse<{ first: number; last: number }>(text, 'first');
    } catch (error) {
      mayBeStored ||= error instanceof ClusterError && error.outcome === 'unknown';
      if (!isTransient(error) || performance.now() > deadlineMs) {
        // A rejected retry says nothing about an earlier attempt.
        throw mayBeStored ? new ClusterError('outcomeUnknown', (error as Error).message) : error;
      }
      await wait(retryDelayMs);
    }
  }
}

async function* follow(gateway: Gateway, after: number): AsyncGenerator<readonly Entry[]> {
  let cursor = after;
  let isConnected = true;
  for (;;) {
    try {
      for await (const entries of readTail(gateway, cursor)) {
        isConnected = true;
        cursor = entries.at(-1)?.seq ?? cursor;
        yield entries;
      }
    } catch (error) {
      const isResponse = error instanceof ClusterError || error instanceof RequestProblem;
      if (isResponse && !isTransient(error)) throw error;
      if (isConnected) printNotice(`lost the connection to ${gateway.url}; reconnecting`);
      isConnected = false;
    }
    await wait(retryDelayMs);
  }
}

/** Yields the entries of one connection, and an empty list for any other event. */
async function* readTail(gateway: Gateway, after: number): AsyncGenerator<readonly Entry[]> {
  const url = `${gateway.url}/v1/entries/tail?from=${after + 1}`;
  const { signal } = new AbortController();
  for await (const { event, data } of readEventStream(url, { send: gateway.fetch, signal })) {
    // The gateway drops a slow reader as `lagging`. The next connection continues where it stopped.
    if (event === 'end' && JSON.parse(data).code !== 'lagging') throw toError(200, data);
    yield event === 'entry' ? [parseEntry(Buffer.from(data))] : [];
  }
}
