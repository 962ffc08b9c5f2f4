import type { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { getRawBody } from 'raw-body';
import { RequestProblem } from '../../../api/core/problem.ts';
import type { BodyLimit } from '../../../api/core/request-body.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { finishUpload } from '../../../common/memory/count-upload.ts';
import { paceUpload } from '../../../common/memory/pace-upload.ts';
import { system } from '../../../common/platform/system.ts';
import { getTransferAllowanceMs } from '../../../common/transfer-time.ts';
import type { Exchange } from '../exchange.ts';
import { holdForRequest } from '../request-buffers.ts';
import { buffersFullError, requireTimeLeftMs } from '../request-state.ts';
import { hasExplicitDeadline, readDeadlineMs } from './parameters.ts';
import { requireWholeBody } from './whole-body.ts';

/** After an error, at most this multiple of the body limit is read and discarded. */
const discardLimitFactor = 8;

/**
 * Reads the request body and decompresses gzip. The size limit also applies to the decompressed
 * bytes, which stops gzip bombs. Rejects if the deadline passes, or if the concurrency limiter has
 * no room once the body is complete.
 */
export async function readBody(ctx: Exchange, limit: BodyLimit): Promise<Buffer> {
  const { req: request, state } = ctx;
  const { maxBytes } = limit;
  if (state.callBody !== undefined) return admitBody(ctx, state.callBody, limit);
  requireWholeBody(request.headers);
  const encoding = request.headers['content-encoding']?.toLowerCase() ?? 'identity';
  if (encoding !== 'identity' && encoding !== 'gzip') {
    throw new RequestProblem(
      'wrongContentType',
      `the content encoding "${encoding}" is not supported`,
      'Send the body uncompressed, or with Content-Encoding: gzip.',
    );
  }
  const isGzip = encoding === 'gzip';
  const length = isGzip ? null : (request.headers['content-length'] ?? null);
  try {
    const bytes = isGzip
      ? await readGzip(ctx, maxBytes)
      : (readBuffered(request, maxBytes) ??
        (await readToEnd(request, ctx, { limit: maxBytes, length })));
    return admitBody(ctx, bytes, limit);
  } catch (error) {
    state.discardMaxBytes = discardLimitFactor * maxBytes;
    request.resume();
    throw toBodyError(error, limit);
  }
}

function admitBody({ state }: Exchange, bytes: Buffer, limit: BodyLimit): Buffer {
  if (bytes.length > limit.maxBytes) throw tooLargeError(limit);
  const refusal = state.permit?.addBody(bytes.length);
  if (refusal !== undefined) throw refusal;
  return bytes;
}

/** Returns the body synchronously if it is already fully buffered, which is the common case. */
function readBuffered(request: IncomingMessage, maxBytes: number): Buffer | undefined {
  if (!request.complete || request.destroyed || request.readableLength > maxBytes) return undefined;
  // `read()` without a size returns only the first chunk.
  return request.read(request.readableLength) ?? Buffer.alloc(0);
}

async function readToEnd(
  stream: Readable,
  ctx: Exchange,
  options: { readonly limit: number; readonly length?: string | null },
): Promise<Buffer> {
  // An error event aborts raw-body. The no-op listener covers errors after raw-body has detached.
  const abortRead = (error: Error): unknown => stream.emit('error', error);
  const ignoreError = (): void => undefined;
  const timeLeftMs = requireTimeLeftMs(ctx);
  const { req: request, state } = ctx;
  const isExplicit = hasExplicitDeadline(ctx);
  const holder = holdForRequest(ctx, 'upload', () => abortRead(bodyStalledError));
  const upload = paceUpload(stream, holder, Number(options.length ?? options.limit));
  const expire = (): void => {
    const extendedMs = (state.endsAtMs ?? 0) - system.now();
    if (extendedMs > 0) timer = setTimeout(expire, Math.ceil(extendedMs));
    else if (holder.isWaiting) abortRead(buffersFullError);
    else if (upload.wasDelayed()) abortRead(noTurnError);
    else abortRead(isExplicit ? bodyTimeoutError : noProgressError);
  };
  let timer = setTimeout(expire, timeLeftMs);
  // A log shipper sets no deadline, and a slow link may need a minute for its batch.
  const extendDeadline = (): void => {
    state.endsAtMs = system.now() + readDeadlineMs(ctx);
  };
  if (!isExplicit) request.on('data', extendDeadline);
  state.permit?.suspend();
  stream.on('error', ignoreError);
  try {
    const bytes = await getRawBody(stream, options);
    finishUpload(holder, bytes.length);
    if (!isExplicit) state.endsAtMs = (state.endsAtMs ?? 0) + getTransferAllowanceMs(bytes.length);
    return bytes;
  } catch (error) {
    holder.close();
    throw error;
  } finally {
    clearTimeout(timer);
    request.off('data', extendDeadline);
    stream.off('error', ignoreError);
    upload.stop();
  }
}

const bodyTimeoutError = new RequestProblem(
  'requestTimeout',
  'the request deadline passed before the complete body arrived',
  'Send the body faster, or allow more time with X-Deadline-Ms.',
);

const noProgressError = new RequestProblem(
  'requestTimeout',
  'the body stopped arriving before it was complete',
  'Send the body again without pausing, or allow a longer pause with X-Deadline-Ms.',
);

const noTurnError = new ClusterError(
  'overloaded',
  'the deadline passed while the body waited behind other uploads; send fewer at once',
);

const bodyStalledError = new RequestProblem(
  'requestTimeout',
  'the body stopped arriving while other requests needed its memory',
  'Send the body again without pausing.',
);

async function readGzip(ctx: Exchange, limitBytes: number): Promise<Buffer> {
  const { req: request } = ctx;
  // A destroyed stream emits no more events, so the pipe would never finish.
  if (request.destroyed) throw new Error('aborted');
  const gunzip = createGunzip();
  request.on('error', error => gunzip.destroy(error));
  try {
    return await readToEnd(request.pipe(gunzip), ctx, { limit: limitBytes });
  } finally {
    request.unpipe(gunzip);
    gunzip.destroy();
  }
}

const tooLargeError = ({ maxBytes, hint }: BodyLimit): Error =>
  new RequestProblem('tooLarge', `the body is larger than ${maxBytes} bytes`, hint);

function toBodyError(error: unknown, limit: BodyLimit): Error {
  if (error instanceof RequestProblem || error instanceof ClusterError) return error;
  const { type, code, message } = error as { type?: string; code?: string; message?: string };
  if (type === 'entity.too.large') return tooLargeError(limit);
  const isBrokenGzip = code?.startsWith('Z_') === true;
  return new RequestProblem(
    'badBody',
    isBrokenGzip ? 'the body is not valid gzip' : `the body is incomplete (${message})`,
    'Send the whole body again.',
  );
}
