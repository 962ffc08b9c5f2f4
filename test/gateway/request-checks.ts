import { isDeepStrictEqual } from 'node:util';
import { contentType, toSafeContentType } from '../../src/api/kv/content-type.ts';
import { formatCursor, parseCursor } from '../../src/api/kv/key-cursor.ts';
import { validateBounds } from '../../src/api/kv/key-range.ts';
import { createKeySerializer, type KeyChange } from '../../src/api/watch-events.ts';
import { type ByteString, encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { readIdempotency } from '../../src/gateway/http/request/idempotency.ts';
import { keyMaxBytes } from '../../src/machines/kv/item.ts';
import { lockKey } from '../../src/machines/kv/reserved.ts';

/* Checks shared by the unit tests and the mutants. Each returns its first failure, if any. */

type TestRequest = {
  readonly method: string;
  readonly path: string;
  readonly querystring: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
};

const baseRequest: TestRequest = {
  ...{ method: 'PUT', path: '/v1/kv/a', querystring: 'ttl=1', body: 'x' },
  headers: { 'if-match': '"1"', 'content-type': 'text/plain', 'x-deadline-ms': '5' },
};
const withHeader = (name: string, value: string): TestRequest => ({
  ...baseRequest,
  headers: { ...baseRequest.headers, [name]: value },
});
const variants: readonly TestRequest[] = [
  { ...baseRequest, method: 'POST' },
  { ...baseRequest, path: '/v1/kv/b' },
  { ...baseRequest, querystring: 'ttl=2' },
  { ...baseRequest, querystring: '' },
  { ...baseRequest, body: 'y' },
  { ...baseRequest, body: '' },
  withHeader('if-match', '"2"'),
  withHeader('content-type', 'text/x'),
];

/** Computes the fingerprint of a request, using a minimal fake context. */
function getFingerprint({ headers, body, ...request }: TestRequest, key = 'k'): string | undefined {
  const all: Readonly<Record<string, string>> = { ...headers, 'idempotency-key': key };
  const get = (name: string): string => all[name.toLowerCase()] ?? '';
  const ctx = { ...request, get, req: { headers: all }, headers: all };
  return readIdempotency(ctx as never, ['If-Match'], Buffer.from(body))?.fingerprint;
}

/** Checks that the fingerprint covers everything that affects a write, but not the deadline. */
export function checkFingerprints(): string | undefined {
  const original = getFingerprint(baseRequest);
  if (original === undefined) return 'a request with a key has no fingerprint';
  const offender = variants.find(other => getFingerprint(other) === original);
  if (offender !== undefined) return `fingerprint collision: ${JSON.stringify(offender)}`;
  const [first, second] = ['x', 'y'].map(end =>
    getFingerprint({ ...baseRequest, body: end.padStart(100_000) }),
  );
  if (first === second) return 'fingerprint collision between large bodies';
  const isSame = getFingerprint(withHeader('x-deadline-ms', '9')) === original;
  return isSame ? undefined : 'the deadline changed the fingerprint';
}

/** Checks that valid cursors round-trip and invalid ones are rejected. */
export function checkCursors(): string | undefined {
  for (const start of ['a', 'ü\u0000\u00ff'].map(text => encodeUtf8(text))) {
    const cursor = { revision: 7, start };
    if (!isDeepStrictEqual(parseCursor(formatCursor(cursor)), cursor))
      return `cursor did not round-trip: ${start}`;
  }
  const invalid = [
    { revision: 0, start: 'a' as ByteString },
    { revision: 1.5, start: 'a' as ByteString },
    { revision: 1, start: '\u0100' as ByteString },
    { revision: 1, start: '' as ByteString },
    { revision: 1, start: lockKey('l') },
    { revision: 1, start: 'k'.repeat(keyMaxBytes + 1) as ByteString },
  ].map(formatCursor);
  const offender = [...invalid, 'x', 'W10'].find(text => parseCursor(text) !== undefined);
  return offender === undefined ? undefined : `accepted an invalid cursor: ${offender}`;
}

const invalidTypes = ['', 'a\r\nX-Evil: 1', '\u8a9e', 'x'.repeat(257)];

/** Checks that only content types that are valid in a header are accepted and served. */
export function checkTypes(): string | undefined {
  const offender = invalidTypes.find(type => contentType.safeParse(type).success);
  if (offender !== undefined)
    return `accepted an invalid content type: ${JSON.stringify(offender)}`;
  const served = invalidTypes.find(type => toSafeContentType(type) === type);
  if (served !== undefined) return `served an invalid content type: ${JSON.stringify(served)}`;
  return toSafeContentType('text/plain; a="\u00fc"') === 'text/plain; a="\u00fc"'
    ? undefined
    : 'a valid content type was not served unchanged';
}

/** Checks that an empty range is rejected and an unbounded one is accepted. */
export function checkBounds(): string | undefined {
  const isRefused = (start: string, end: string): boolean =>
    validateBounds({ start: start as ByteString, end: end as ByteString }) !== undefined;
  if (!isRefused('b', 'a') || !isRefused('a', 'a')) return 'accepted an empty range';
  return isRefused('a', 'b') || isRefused('b', '') ? 'rejected a valid range' : undefined;
}

const item = {
  ...{ key: encodeUtf8('k'), value: encodeUtf8('v'), type: 'text/plain', version: 1 },
  ...{ createRevision: 1, modRevision: 1, bytes: 1, lease: undefined, ttlMs: undefined },
  token: undefined,
};

/** Checks that events include `prev` only on request, and that it is null for a new key. */
export function checkPrevious(): string | undefined {
  const changes: KeyChange[] = [item, undefined].flatMap(previous =>
    [item, undefined].map(after => ({ key: item.key, revision: 2, item: after, previous })),
  );
  for (const change of changes) {
    const [, withoutPrev] = createKeySerializer({ withPrevious: false })(change);
    if ('prev' in withoutPrev) return 'the event includes prev although it was not requested';
    const [, withPrev] = createKeySerializer({ withPrevious: true })(change);
    const { prev } = withPrev as { readonly prev?: { readonly value?: string } | null };
    const isCorrect = change.previous === undefined ? prev === null : prev?.value === 'v';
    if (!isCorrect) return `the event has the wrong prev: ${JSON.stringify(prev)}`;
  }
  return undefined;
}
