import { decodeText, toLineFeeds } from '../../../common/platform/decode-text.ts';
import { createFatalError } from '../diagnostics.ts';
import type { SourceFile } from './tree.ts';

/** Decodes a file. Throws a BadDeployment that locates the first sign of an unknown encoding. */
export function decodeSource(bytes: Uint8Array, file: Omit<SourceFile, 'text'>): SourceFile {
  const { text, flaw } = decodeText(bytes);
  const source = { ...file, text: toLineFeeds(text) };
  if (flaw === undefined) return source;
  const offset = toLineFeeds(text.slice(0, flaw.offset)).length;
  throw createFatalError('unreadable', { source, offset }, `the document ${flaw.problem}`);
}
