import { randomUUID } from 'node:crypto';
import { type Server, STATUS_CODES } from 'node:http';
import { createProblem, type Problem, type RequestProblemCode } from '../../../api/core/problem.ts';
import { securityHeaders } from './origin-check.ts';
import type { LastResponses } from './pipelining.ts';

type FramingError = Error & { readonly code?: string; readonly reason?: string };

const problemsByCode: Readonly<Record<string, readonly [RequestProblemCode, string, string]>> = {
  HPE_HEADER_OVERFLOW: [
    'headersTooLarge',
    'the request headers exceed 16 KiB',
    'Send large data in the request body.',
  ],
  HPE_CHUNK_EXTENSIONS_OVERFLOW: [
    'badRequest',
    'the HTTP chunk extensions are too large',
    'Send the body without chunk extensions.',
  ],
  ERR_HTTP_REQUEST_TIMEOUT: [
    'requestTimeout',
    'timed out waiting for the complete request',
    'Send the request again without pausing.',
  ],
};

/** Responds to malformed or incomplete HTTP requests in the standard error format. */
export function handleFramingErrors(server: Server, lastResponses: LastResponses): void {
  server.on('clientError', (error: FramingError, socket) => {
    const response = lastResponses.get(socket);
    const isInFlight = response !== undefined && !response.writableFinished;
    if (error.code === 'ECONNRESET' || !socket.writable) {
      socket.destroy();
    } else if (isInFlight && response.req.complete) {
      // The bad bytes follow a complete request, which may take effect and needs its response.
      response.shouldKeepAlive = false;
      response.once('finish', () => socket.end());
    } else if (isInFlight && (response.headersSent || response.socket === null)) {
      // An error cannot be sent in the middle of a response, or while an earlier pipelined request
      // is pending. The client would read it as the rejection of that request, which may commit.
      socket.destroy();
    } else {
      socket.end(formatRawResponse(toProblem(error)));
    }
  });
}

function toProblem({ code = '', reason, message }: FramingError): Problem {
  const [name, detail, hint] = problemsByCode[code] ?? [
    'badRequest',
    `the request is not valid HTTP (${reason ?? message})`,
    'Use HTTP/1.1. HTTPS requires a "security" section in the configuration.',
  ];
  return createProblem({ code: name, detail, hint, outcome: 'rejected', request: randomUUID() });
}

/** Formats a raw HTTP response, because a parse error has no ServerResponse to write to. */
function formatRawResponse(problem: Problem): string {
  const body = JSON.stringify(problem);
  const headers = {
    ...securityHeaders,
    'Content-Type': 'application/problem+json',
    'Content-Length': String(Buffer.byteLength(body)),
    Connection: 'close',
  };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  const status = `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status] ?? 'Error'}`;
  return `${[status, ...lines].join('\r\n')}\r\n\r\n${body}`;
}
