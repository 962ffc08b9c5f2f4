import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';

/** A request to the gateway whose base URL is `url`. */
export type SentRequest = {
  readonly url: string;
  readonly path?: string;
  readonly body?: string | null | undefined;
};

/** A proxy refused the request, so it had no effect. */
export class ProxyOutageError extends ClusterError {}

const knownGatewaysMax = 1024;
/** No proxy limits a body or a path to less, so a refusal of a smaller one has another cause. */
const proxyLimitMinBytes = 1024;

/** Queues and workers have connections of their own, so the whole process shares this. */
const knownGateways = new Set<string>();

/** Records that a gateway has responded at this base URL. */
export function recordGateway(url: string): void {
  // This moves the URL to the end, so that the one that was silent for longest is forgotten first.
  knownGateways.delete(url);
  if (knownGateways.add(url).size <= knownGatewaysMax) return;
  const [oldestUrl = url] = knownGateways;
  knownGateways.delete(oldestUrl);
}

/**
 * Describes a refusal that does not come from a gateway. Where a gateway has responded before, it
 * is an outage: Traefik, for example, answers 404 while a container restarts.
 */
export function toProxyError(status: number, text: string, request: SentRequest): Error {
  const { url, path, body } = request;
  const excerpt = `HTTP ${status} ${text.slice(0, 200)}`;
  const [part, content, setting] =
    status === 413
      ? ['body', body, 'client_max_body_size']
      : ['URL', path, 'large_client_header_buffers'];
  const bytes = [413, 414, 431].includes(status) ? Buffer.byteLength(content ?? '') : 0;
  if (bytes > proxyLimitMinBytes) {
    return new RequestProblem(
      'tooLarge',
      `the proxy at ${url} refused a ${part} of ${bytes} bytes with HTTP ${status}`,
      `Raise the proxy's limit (${setting} in nginx), or send less at once.`,
    );
  }
  if (status === 429 || knownGateways.has(url)) {
    const message = `a proxy at ${url} responded instead of the gateway: ${excerpt}`;
    return new ProxyOutageError('serverUnreachable', message);
  }
  const message = `the response from ${url} does not come from a gateway: ${excerpt}`;
  return new ClusterError('notUnderstood', message);
}
