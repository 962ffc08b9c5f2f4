import type { ResponseBody } from '../../api/calls/route-request.ts';

/** A key in a response. Bytes that are not UTF-8 arrive as base64. */
export type KeyItem = KeyPage['keys'][number];
export type KeyPage = ResponseBody<'GET /v1/kv'>;

export const formatKey = ({ key, key_base64 }: Pick<KeyItem, 'key' | 'key_base64'>): string =>
  key ?? `${key_base64} (base64)`;

export const formatValue = ({ value, value_base64 }: KeyItem): string =>
  value ?? `${value_base64} (base64)`;

const codePointMax = 0x10_ffff;
const lastBeforeSurrogates = 0xd7ff;
const firstAfterSurrogates = 0xe000;

/** Returns the first string after all that start with `prefix`, in UTF-8 order; '' if none. */
export function getPrefixEnd(prefix: string): string {
  const codePoints = Array.from(prefix, character => character.codePointAt(0) ?? 0);
  while (codePoints.at(-1) === codePointMax) codePoints.pop();
  const last = codePoints.pop();
  if (last === undefined) return '';
  const next = last === lastBeforeSurrogates ? firstAfterSurrogates : last + 1;
  return String.fromCodePoint(...codePoints, next);
}

/**
 * Returns the line ending to restore after editing, because a text area turns each one into LF.
 * Returns undefined if the value has lone CRs or mixed endings, which editing would change.
 */
export function detectLineEnding(value: string): '\n' | '\r\n' | undefined {
  if (!value.includes('\r')) return '\n';
  return /[\r\n]/.test(value.replaceAll('\r\n', '')) ? undefined : '\r\n';
}
