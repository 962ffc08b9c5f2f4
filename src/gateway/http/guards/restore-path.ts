import type { IncomingMessage } from 'node:http';
import { posix } from 'node:path';
import { unescape as decode } from 'node:querystring';
import { hasQueryHeader, sentPathHeader } from '../../../api/calls/sent-path.ts';
import { RequestProblem } from '../../../api/core/problem.ts';

/**
 * Undoes a proxy's normalization of the path, before the request is routed. The header can only
 * choose another spelling of the received path, so it cannot get past a proxy's rules for paths.
 */
export function restorePath(request: IncomingMessage): void {
  const sent = request.headers[sentPathHeader];
  if (typeof sent !== 'string') return;
  const { url = '' } = request;
  const [received = ''] = url.split('?', 1);
  // The sent path may begin with the proxy's prefix.
  const start = `${sent}/`.lastIndexOf(`${received.split('/', 3).join('/')}/`);
  const path = sent.slice(start);
  if (start < 0 || /[?#\s]/.test(path) || normalize(path) !== normalize(received)) return;
  request.url = path + url.slice(received.length);
  request.headers[sentPathHeader] = undefined;
}

/** Rejects a request that has lost its query, or whose path `restorePath` could not restore. */
export function requireIntactUrl({ headers, url = '' }: IncomingMessage): void {
  if (headers[hasQueryHeader] !== undefined && !/\?./.test(url)) {
    throw new RequestProblem(
      'badParameter',
      `a proxy has removed the query from ${url}`,
      'Make the proxy pass it on. In nginx, a proxy_pass with variables must end in $is_args$args.',
    );
  }
  const sent = headers[sentPathHeader];
  if (sent === undefined) return;
  throw new RequestProblem(
    'badParameter',
    `a proxy has changed the path ${sent} to ${url}`,
    'Make the proxy pass paths on without decoding them, or use a name without "..".',
  );
}

const normalize = (path: string): string => posix.normalize(`${decode(path)}/`);
