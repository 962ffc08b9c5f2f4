import { isDeepStrictEqual } from 'node:util';
import { type KeyChange, keyWords } from '../../src/api/watch-events.ts';
import { type ByteString, utf8BytesOf } from '../../src/common/codec/byte-string.ts';
import { contentType, servedType } from '../../src/gateway/http/request/content-type.ts';
import { idempotencyOf } from '../../src/gateway/http/request/idempotency.ts';
import { cursorOf, cursorText } from '../../src/gateway/kv/key-cursor.ts';
import { problemOfBounds } from '../../src/gateway/kv/key-range.ts';
import { keyMaxBytes } from '../../src/machines/kv/item.ts';
import { lockKey } from '../../src/machines/kv/reserved.ts';

/* What a client server tells apart: requests under one key, pages, and what was there before. */

type Asked = {
  readonly method: string;
  readonly path: string;
  readonly querystring: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
};

const asked: Asked = {
  ...{ method: 'PUT', path: '/v1/kv/a', querystring: 'ttl=1', body: 'x' },
  headers: { 'if-match': '"1"', 'content-type': 'text/plain', 'x-deadline-ms': '5' },
};
const withHeader = (name: string, value: string): Asked => ({
  ...asked,
  headers: { ...asked.headers, [name]: value },
});
const others: readonly Asked[] = [
  { ...asked, method: 'POST' },
  { ...asked, path: '/v1/kv/b' },
  { ...asked, querystring: 'ttl=2' },
  { ...asked, querystring: '' },
  { ...asked, body: 'y' },
  { ...asked, body: '' },
  withHeader('if-match', '"2"'),
  withHeader('content-type', 'text/x'),
];

/** The context of a request, of which this is the part that counts. */
function fingerprintOf({ headers, body, ...request }: Asked, key = 'k'): string | undefined {
  const all: Readonly<Record<string, string>> = { ...headers, 'idempotency-key': key };
  const get = (name: string): string => all[name.toLowerCase()] ?? '';
  const ctx = { ...request, get, req: { headers: all }, headers: all };
  return idempotencyOf(ctx as never, ['If-Match'], Buffer.from(body))?.fingerprint;
}

/** Whatever changes what a request does makes it another one; how long it may take does not. */
export function checkFingerprints(): string | undefined {
  const own = fingerprintOf(asked);
  if (own === undefined) return 'a request with a key has no fingerprint';
  const taken = others.find(other => fingerprintOf(other) === own);
  if (taken !== undefined) return `the same as another request: ${JSON.stringify(taken)}`;
  const isSame = fingerprintOf(withHeader('x-deadline-ms', '9')) === own;
  return isSame ? undefined : 'a request with more patience is another one';
}

/** A cursor comes back as it was, and what is none is told. */
export function checkCursors(): string | undefined {
  for (const start of ['a', 'ü\u0000\u00ff'].map(text => utf8BytesOf(text))) {
    const cursor = { revision: 7, start };
    if (!isDeepStrictEqual(cursorOf(cursorText(cursor)), cursor)) return `not again ${start}`;
  }
  const strange = [
    { revision: 0, start: 'a' as ByteString },
    { revision: 1.5, start: 'a' as ByteString },
    { revision: 1, start: '\u0100' as ByteString },
    { revision: 1, start: '' as ByteString },
    { revision: 1, start: lockKey('l') },
    { revision: 1, start: 'k'.repeat(keyMaxBytes + 1) as ByteString },
  ].map(cursorText);
  const taken = [...strange, 'x', 'W10'].find(text => cursorOf(text) !== undefined);
  return taken === undefined ? undefined : `taken for a cursor: ${taken}`;
}

const strangeTypes = ['', 'a\r\nX-Evil: 1', '\u8a9e', 'x'.repeat(257)];

/** A value goes out under its content type, and what no header can carry is never kept. */
export function checkTypes(): string | undefined {
  const taken = strangeTypes.find(type => contentType.safeParse(type).success);
  if (taken !== undefined) return `taken for a content type: ${JSON.stringify(taken)}`;
  const served = strangeTypes.find(type => servedType(type) === type);
  if (served !== undefined) return `served as ${JSON.stringify(served)}`;
  return servedType('text/plain; a="\u00fc"') === 'text/plain; a="\u00fc"'
    ? undefined
    : 'a content type is not served as it was kept';
}

/** A range without a key in it was meant otherwise; one that is open is fine. */
export function checkBounds(): string | undefined {
  const isRefused = (start: string, end: string): boolean =>
    problemOfBounds({ start: start as ByteString, end: end as ByteString }) !== undefined;
  if (!isRefused('b', 'a') || !isRefused('a', 'a')) return 'taken for a range: none';
  return isRefused('a', 'b') || isRefused('b', '') ? 'taken for no range: one' : undefined;
}

const item = {
  ...{ key: utf8BytesOf('k'), value: utf8BytesOf('v'), type: 'text/plain', version: 1 },
  ...{ createRevision: 1, modRevision: 1, bytes: 1, lease: undefined, ttlMs: undefined },
  token: undefined,
};

/** What was there before is told to those who want it, and that nothing was there. */
export function checkPrevious(): string | undefined {
  const changes: KeyChange[] = [item, undefined].flatMap(previous =>
    [item, undefined].map(after => ({ key: item.key, revision: 2, item: after, previous })),
  );
  for (const change of changes) {
    const [, unasked] = keyWords({ withPrevious: false })(change);
    if ('prev' in unasked) return 'what was there before is told to whoever did not ask';
    const [, told] = keyWords({ withPrevious: true })(change);
    const { prev } = told as { readonly prev?: { readonly value?: string } | null };
    const isRight = change.previous === undefined ? prev === null : prev?.value === 'v';
    if (!isRight) return `what was there before is told as ${JSON.stringify(prev)}`;
  }
  return undefined;
}
