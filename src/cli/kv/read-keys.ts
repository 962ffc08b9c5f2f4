import type { QueryParameters } from '../../api/calls/route-request.ts';
import { validateBounds } from '../../api/kv/key-range.ts';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { ItemBody } from '../../sdk/client/transport/transport.ts';
import type { Api } from '../support/api.ts';
import { escapeBytes } from './escaped-bytes.ts';

export type KeyRange = {
  readonly prefix?: string | undefined;
  readonly start?: string | undefined;
  readonly end?: string | undefined;
};
/** The parameters of `GET /v1/kv`. The limit applies to all pages together. */
type KeyQuery = KeyRange & QueryParameters & { readonly limit?: number | undefined };
/** A key or value that is not UTF-8 has escaped bytes. */
export type TextItem = {
  readonly key: string;
  readonly value: string | undefined;
  /** Whether the value is UTF-8 and has the content type of text or JSON. */
  readonly isText: boolean;
};

const pageLimit = 10_000;
const textTypePattern = /^text\/|^[^;]*[/+]json\s*(?:;|$)/i;

/** Reads keys at one revision. `count` covers the whole range. */
export async function readKeys(
  api: Api,
  { limit = Number.POSITIVE_INFINITY, revision, ...query }: KeyQuery,
): Promise<{ readonly items: TextItem[]; readonly count: number; readonly isMore: boolean }> {
  const items: TextItem[] = [];
  if (isEmptyRange(query)) return { items, count: 0, isMore: false };
  const readPage = (position: QueryParameters) =>
    api.call('GET /v1/kv', {
      query: { ...query, ...position, limit: Math.min(pageLimit, limit - items.length) },
      expects: 'keys',
    });
  let page = await readPage({ revision });
  const { count = 0 } = page;
  for (;;) {
    items.push(...page.keys.map(toTextItem));
    if (page.cursor === null || items.length >= limit) return { items, count, isMore: page.more };
    page = await readPage({ cursor: page.cursor });
  }
}

/** The API rejects such a range, whereas a script may compute one. */
export const isEmptyRange = ({ start = '', end = '' }: KeyRange): boolean =>
  validateBounds({ start: encodeUtf8(start), end: encodeUtf8(end) }) !== undefined;

export const toTextItem = (
  item: Pick<ItemBody, 'key' | 'key_base64' | 'value' | 'value_base64'> & {
    readonly type?: string;
  },
): TextItem => ({
  key: item.key ?? decodeBase64(item.key_base64) ?? '',
  value: item.value ?? decodeBase64(item.value_base64),
  isText: item.value !== undefined && textTypePattern.test(item.type ?? ''),
});

const decodeBase64 = (base64: string | undefined): string | undefined =>
  base64 === undefined ? undefined : escapeBytes(Buffer.from(base64, 'base64'));
