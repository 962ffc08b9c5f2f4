import {
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import { type BufferHolder, uncountedMaxBytes } from '../../common/memory/buffer-holder.ts';
import { finishUpload } from '../../common/memory/count-upload.ts';
import { Outbox } from '../../common/memory/outbox.ts';
import { mebibyte } from '../../common/types.ts';
import type { Connection } from '../../security/tls-acceptor.ts';
import { closeAtEnd } from '../../transport/grpc/close-at-end.ts';
import { resetStream } from '../../transport/grpc/stream-buffers.ts';
import {
  initialConcurrentStreams,
  type StreamLimiter,
} from '../../transport/grpc/stream-limiter.ts';
import { drainBeforeResetLimit, resetLimit } from '../../transport/grpc/stream-resets.ts';
import { type Call, ResponseStream } from '../core/call.ts';
import type { EtcdApi } from '../services/api.ts';
import {
  findUnsupported,
  methodsByGrpcPath,
  type StreamMethod,
  type UnaryMethod,
} from '../services/methods.ts';
import { EtcdError, etcdError, statuses } from '../wire/errors.ts';
import { type Encoded, encodedBytes } from '../wire/messages.ts';
import type { CallCounts } from './call-counts.ts';
import { FrameReader, frameMessage } from './grpc-frames.ts';
import { cancelAtTimeout } from './grpc-timeout.ts';
import { type CountBytes, paceConnection } from './pace-connection.ts';

/*
 * gRPC directly on node:http2. etcd clients send one unary call per operation, and the overhead of
 * grpc-js for such a call exceeds the cost of the operation itself.
 */

const responseHeaders = { ':status': 200, 'content-type': 'application/grpc' };
const withTrailers = { waitForTrailers: true, sendDate: false };
const okTrailers = { 'grpc-status': '0' };
const connectionWindowBytes = 8 * mebibyte;
/** A larger response is written chunk by chunk instead of being copied. */
const copyMaxBytes = mebibyte;
const sessionOptions = {
  settings: { maxConcurrentStreams: initialConcurrentStreams, initialWindowSize: mebibyte },
  // In megabytes. The buffer budget limits memory, without failing a whole connection.
  maxSessionMemory: 1024,
  ...resetLimit,
};
const cancelledCode = 1;

const ignoreError = (): void => undefined;

/** The state that the gRPC connections of one port share. */
export type GrpcPort = {
  readonly api: EtcdApi;
  readonly streams: StreamLimiter;
  readonly calls: CallCounts;
};

/** Serves gRPC on a connection that has sent the start of the HTTP/2 preface. */
export function serveGrpc(port: GrpcPort, connection: Connection): ServerHttp2Session {
  const session = performServerHandshake(connection.socket, sessionOptions);
  // Node.js destroys a session or stream that fails, and the client sees that.
  session.on('error', ignoreError);
  drainBeforeResetLimit(session);
  closeAtEnd(connection.socket);
  const countBytes = paceConnection(connection.socket);
  session.on('stream', (stream, headers) => {
    stream.on('error', ignoreError);
    serveCall(port, connection, stream, headers, countBytes);
  });
  session.once('connect', () => {
    if (!session.destroyed) session.setLocalWindowSize(connectionWindowBytes);
  });
  return session;
}

function serveCall(
  { api, streams, calls }: GrpcPort,
  connection: Connection,
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  countBytes: CountBytes,
): void {
  if (!isOpen(stream)) return;
  // A web page cannot send this content type to another origin without a preflight request.
  if (!headers['content-type']?.startsWith('application/grpc')) {
    stream.respond({ ':status': 415 }, { endStream: true });
    stream.resume();
    return;
  }
  const path = headers[':path'] ?? '';
  const method = methodsByGrpcPath.get(path);
  if (method === undefined) {
    const message = `unknown method ${path.slice(0, 100)}`;
    finish(stream, findUnsupported(path) ?? new EtcdError('unimplemented', message));
    return;
  }
  const token = (headers['token'] ?? headers.authorization) as string | undefined;
  const call = api.createCall(connection, {
    path,
    token,
    requiresLeader: headers['hasleader'] === 'true',
    evict: () => resetStream(stream),
  });
  const refusal = 'stream' in method ? streams.admit(stream, path) : undefined;
  calls.start(path);
  stream.on('close', () => {
    call.memory.close();
    const trailers = stream.sentTrailers ?? stream.sentHeaders;
    calls.end(path, Number(trailers?.['grpc-status'] ?? cancelledCode));
  });
  if (refusal !== undefined) finish(stream, etcdError('tooManyRequests', refusal));
  else if ('stream' in method)
    cancelAtTimeout(serveStream(api, method, stream, call, countBytes), headers);
  else if (call.caller.check(method.access) === undefined)
    serveUnary(api, method, stream, call, countBytes);
  else {
    // The request stays unread, so that a client without credentials cannot use up the budget.
    void call.caller.admit(method.access)?.then(
      () => serveUnary(api, method, stream, call, countBytes),
      error => finish(stream, api.toError(error)),
    );
  }
}

function serveUnary(
  api: EtcdApi,
  method: UnaryMethod,
  stream: ServerHttp2Stream,
  call: Call,
  countBytes: CountBytes,
): void {
  let reader: FrameReader | undefined = new FrameReader(call.memory);
  let request: Buffer | undefined;
  let [requestCount, receivedBytes] = [0, 0];
  stream.on('data', (chunk: Buffer) => {
    countBytes(chunk.length);
    if (reader === undefined) return;
    try {
      receivedBytes += chunk.length;
      if (receivedBytes > (method.requestMaxBytes ?? receivedBytes))
        throw etcdError('requestTooLarge');
      const messages = reader.add(chunk);
      // Joining the chunks has copied the message.
      countBytes(messages[0]?.length ?? 0);
      request ??= messages[0];
      requestCount += messages.length;
    } catch (error) {
      // The client can keep the stream open, so free the request now.
      [reader, request] = [undefined, undefined];
      call.memory.close();
      finish(stream, api.toError(error));
    }
  });
  stream.on('end', () => {
    if (reader === undefined || !isOpen(stream)) return;
    if (request === undefined || requestCount > 1 || reader.hasPartialMessage) {
      finish(stream, new EtcdError('internal', 'grpc: expected exactly one complete request'));
      return;
    }
    finishUpload(call.memory, receivedBytes);
    void api.unary(method, request, call).then(response => {
      request = undefined;
      call.memory.resize(0);
      if (response instanceof EtcdError) finish(stream, response);
      else respond(stream, frameMessage(response), call.memory);
    });
  });
}

function respond(stream: ServerHttp2Stream, chunks: Encoded, memory: BufferHolder): void {
  if (!isOpen(stream)) return;
  stream.respond(responseHeaders, withTrailers);
  stream.on('wantTrailers', () => sendTrailers(stream, okTrailers));
  const length = encodedBytes(chunks);
  if (length <= uncountedMaxBytes) return void stream.end(Buffer.concat(chunks, length));
  memory.setStage('response');
  const outbox = new Outbox(stream, memory);
  for (const chunk of length <= copyMaxBytes ? [Buffer.concat(chunks, length)] : chunks)
    outbox.write(chunk);
  outbox.end(() => stream.end());
}

function serveStream(
  api: EtcdApi,
  method: StreamMethod,
  stream: ServerHttp2Stream,
  call: Call,
  countBytes: CountBytes,
): ResponseStream {
  const responses = new ResponseStream(stream, call.memory, {
    frame: response => {
      if (!stream.headersSent && isOpen(stream)) stream.respond(responseHeaders, withTrailers);
      return frameMessage(response);
    },
    finish: error => finish(stream, error),
  });
  const requests = new FrameReader(call.memory).read(readChunks(stream, countBytes));
  void api.stream(method, requests, responses, call);
  return responses;
}

async function* readChunks(
  stream: ServerHttp2Stream,
  countBytes: CountBytes,
): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
      countBytes(chunk.length);
      yield chunk;
    }
  } catch {
    // The client has reset the stream, which ends its requests.
  }
}

/** Ends a call with its status, and discards any further requests. */
function finish(stream: ServerHttp2Stream, error: EtcdError | undefined): void {
  if (!isOpen(stream)) return;
  const trailers = error === undefined ? okTrailers : toTrailers(error);
  if (stream.headersSent) stream.on('wantTrailers', () => sendTrailers(stream, trailers)).end();
  else stream.respond({ ...responseHeaders, ...trailers }, { endStream: true });
  stream.resume();
}

const isOpen = (stream: ServerHttp2Stream): boolean => !stream.destroyed && !stream.closed;

function sendTrailers(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders): void {
  if (isOpen(stream)) stream.sendTrailers(trailers);
}

const percentEncode = (text: string): string =>
  text.toWellFormed().replaceAll(/[^ -$&-~]+/g, match => encodeURIComponent(match));

const toTrailers = ({ status, message, detail }: EtcdError): OutgoingHttpHeaders => ({
  'grpc-status': String(statuses[status].code),
  'grpc-message': percentEncode(message),
  ...(detail === undefined ? {} : { 'gossip-raft-detail': percentEncode(detail) }),
});
