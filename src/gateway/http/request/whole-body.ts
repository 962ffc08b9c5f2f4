import type { IncomingHttpHeaders } from 'node:http';
import { RequestProblem } from '../../../api/core/problem.ts';

/** Rejects a body that is only a part of the content, or has a coding that Node.js leaves on it. */
export function requireWholeBody(headers: IncomingHttpHeaders): void {
  const { 'transfer-encoding': coding, 'content-range': range } = headers;
  // RFC 9112, 6.1.
  if (coding !== undefined && !/^(?:identity\s*,\s*)?chunked$/i.test(coding)) {
    throw new RequestProblem(
      'notImplemented',
      `the transfer encoding "${coding}" is not supported`,
      'Use Transfer-Encoding: chunked. To compress the body, use Content-Encoding: gzip.',
    );
  }
  if (range === undefined) return;
  // RFC 9110, 14.5.
  const [, lastByte, length] = /^bytes 0-(\d+)\/(\d+)$/i.exec(range) ?? [];
  if (Number(lastByte) + 1 === Number(length)) return;
  throw new RequestProblem(
    'badBody',
    `partial uploads are not supported, but Content-Range is "${range}"`,
    'Send the whole body in one request.',
  );
}
