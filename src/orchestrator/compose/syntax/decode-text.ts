import { isUtf8 } from 'node:buffer';
import { createFatalError } from '../diagnostics.ts';
import type { SourceFile } from './tree.ts';

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes. Throws a
 * BadDeployment for any other encoding, because guessing would garble values.
 */
export function decodeSource(bytes: Uint8Array, file: Omit<SourceFile, 'text'>): SourceFile {
  const mark = Buffer.from(bytes.subarray(0, 2)).toString('hex');
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[mark] ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes).replaceAll(/\r\n?/g, '\n');
  const source = { ...file, text };
  const isValid = encoding === 'utf-8' ? isUtf8(bytes) : !text.includes('\uFFFD');
  const offset = text.indexOf(isValid ? '\0' : '\uFFFD');
  if (offset < 0) return source;
  const message = 'the document is not valid UTF-8 text; save it as UTF-8';
  throw createFatalError('unreadable', { source, offset }, message);
}
