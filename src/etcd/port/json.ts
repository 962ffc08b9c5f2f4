import { type IncomingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import { getRawBody } from 'raw-body';
import { finishUpload } from '../../common/memory/count-upload.ts';
import { discardUpload, paceUpload } from '../../common/memory/pace-upload.ts';
import { mebibyte } from '../../common/types.ts';
import { isAllowedHost } from '../../gateway/http/guards/host-check.ts';
import { type Call, ResponseStream, requestMaxBytes } from '../core/call.ts';
import type { EtcdApi } from '../services/api.ts';
import {
  findUnsupported,
  type Method,
  methodsByRoute,
  type StreamMethod,
} from '../services/methods.ts';
import { EtcdError, etcdError, statuses } from '../wire/errors.ts';
import { encodeJsonRequest, parseJson, parseJsonObjects, toJsonResponse } from '../wire/json.ts';
import { type Encoded, encodedBytes } from '../wire/messages.ts';
import { type HttpExchange, send } from './http-exchange.ts';
import type { MonitoringRoutes } from './monitoring.ts';

/** Leaves room for the largest request in base64. */
const bodyMaxBytes = 2 * requestMaxBytes;
/** Limit on the protobuf size of a response. Converting one to JSON blocks the event loop. */
const responseMaxBytes = 16 * mebibyte;
const jsonHeaders = { 'Content-Type': 'application/json', 'X-Content-Type-Options': 'nosniff' };
const routePattern = /^\/v3(?:beta)?\/(.*)$/;

/** Serves one HTTP/1.1 request in the format of etcd's gRPC gateway. Never rejects. */
export async function serveJson(
  api: EtcdApi,
  monitoring: MonitoringRoutes,
  exchange: HttpExchange,
  allowedHosts: readonly string[],
): Promise<void> {
  const { request, response } = exchange;
  const [path = ''] = (request.url ?? '').split('?', 1);
  response.on('error', () => response.destroy());
  try {
    const monitoringResponse = monitoring.serve(path, exchange);
    if (monitoringResponse !== undefined) return await monitoringResponse;
    rejectBrowsers(request, allowedHosts);
    const method = methodsByRoute.get(routePattern.exec(path)?.[1] ?? '');
    if (method === undefined) throw findUnsupported(path) ?? new EtcdError('notFound', 'Not Found');
    if (request.method === 'POST') return await serveMethod(api, { method, path }, exchange);
    response.setHeader('Allow', 'POST');
    sendJson(response, 405, toErrorBody(new EtcdError('unimplemented', 'Method Not Allowed')));
  } catch (error) {
    discardUpload(request);
    sendError(response, api.toError(error));
  }
}

/** Prevents CSRF and DNS rebinding. This port serves no pages, so no origin is its own. */
function rejectBrowsers({ headers }: IncomingMessage, allowedHosts: readonly string[]): void {
  const { host, origin, 'sec-fetch-site': site = 'none' } = headers;
  if (host !== undefined && !isAllowedHost(host, allowedHosts)) {
    const problem = `the Host header ${JSON.stringify(host.slice(0, 100))} is not allowed`;
    throw new EtcdError('permissionDenied', `${problem}; add the name to --allowed-hosts`);
  }
  if (origin !== undefined || site !== 'none') {
    throw new EtcdError('permissionDenied', 'requests from web pages are not allowed');
  }
}

async function serveMethod(
  api: EtcdApi,
  { method, path }: { readonly method: Method; readonly path: string },
  exchange: HttpExchange,
): Promise<void> {
  const { request, response, connection } = exchange;
  const { authorization, 'grpc-metadata-hasleader': hasLeader } = request.headers;
  const call = api.createCall(connection, {
    path,
    token: authorization,
    requiresLeader: hasLeader === 'true',
    evict: () => response.destroy(),
  });
  response.once('close', () => call.memory.close());
  // The body stays unread, so that a client without credentials cannot use up the budget.
  await call.caller.admit(method.access);
  const body = await readBody(request, call, method.requestMaxBytes ?? bodyMaxBytes);
  if ('stream' in method) return await serveStream(api, method, body, response, call);
  const result = await api.unary(
    method,
    encodeJsonRequest(method.requestType, parseBody(body)),
    call,
  );
  if (result instanceof EtcdError) throw result;
  send(response, 200, 'application/json', JSON.stringify(toJson(method, result)), call.memory);
}

const parseBody = (body: string): unknown => (body.trim() === '' ? {} : parseJson(body));

async function readBody(
  request: IncomingMessage,
  { memory }: Call,
  limit: number,
): Promise<string> {
  const length = Number(request.headers['content-length'] ?? limit);
  if (length > limit) throw etcdError('requestTooLarge');
  const upload = paceUpload(request, memory, length);
  const body = await getRawBody(request, { limit })
    .finally(upload.stop)
    .catch(({ status }) => {
      memory.close();
      throw status === 413
        ? etcdError('requestTooLarge')
        : new EtcdError('invalidArgument', 'the request body is incomplete');
    });
  finishUpload(memory, body.length);
  // Unlike `toString`, it drops the byte order mark that some editors write.
  return new TextDecoder().decode(body);
}

function serveStream(
  api: EtcdApi,
  method: StreamMethod,
  body: string,
  response: ServerResponse,
  call: Call,
): Promise<void> {
  function* readRequests(): Generator<Uint8Array> {
    const requests = method.hasRequestStream ? parseJsonObjects(body) : [parseBody(body)];
    for (const json of requests) yield encodeJsonRequest(method.requestType, json);
  }
  const responses = new ResponseStream(response, call.memory, {
    frame: message => {
      const result = toJson(method, message);
      const line = Buffer.from(
        `${JSON.stringify(method.hasResponseStream ? { result } : result)}\n`,
      );
      if (!response.headersSent) response.writeHead(200, jsonHeaders);
      return [line];
    },
    finish: error => {
      if (error === undefined) response.end();
      else if (response.headersSent) response.end(`${JSON.stringify(toStreamError(error))}\n`);
      else sendError(response, error);
    },
  });
  return api.stream(method, readRequests(), responses, call);
}

function toJson({ responseType }: Method, message: Encoded): object {
  if (encodedBytes(message) <= responseMaxBytes)
    return toJsonResponse(responseType, Buffer.concat(message));
  // The status is not one that would tell the client that a write had no effect.
  const problem = `the request ran, but its response exceeds ${responseMaxBytes / mebibyte} MiB`;
  throw new EtcdError('unknown', `etcdserver: ${problem}; set a limit, or use gRPC`);
}

const toErrorBody = ({ status, message, detail }: EtcdError): object => ({
  error: message,
  message,
  code: statuses[status].code,
  detail,
});

function toStreamError({ status, message }: EtcdError): object {
  const { code, http } = statuses[status];
  return { error: { grpc_code: code, http_code: http, message, http_status: STATUS_CODES[http] } };
}

const sendError = (response: ServerResponse, error: EtcdError): void =>
  sendJson(response, statuses[error.status].http, toErrorBody(error));

const sendJson = (response: ServerResponse, status: number, body: object): void =>
  send(response, status, 'application/json', JSON.stringify(body));
