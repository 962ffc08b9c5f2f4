import type { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import rawBody from 'raw-body';
import { RequestProblem } from '../../../api/core/problem.ts';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { Exchange } from '../exchange.ts';
import { type GatewayState, leftMs } from '../request-state.ts';

/** How much more than the limit is read from a client that has sent too much. */
const discardFactor = 8;

export type BodyLimit = {
  readonly maxBytes: number;
  /** What to do about a larger one. */
  readonly hint: string;
};

/**
 * The bytes of a request's body, unpacked when it is gzip. The limit holds before and after: a
 * small body that unpacks to a large one is stopped on the way. So is one that comes too slowly,
 * or for which there is no room beside all others.
 */
export async function readBody(ctx: Exchange, limit: BodyLimit): Promise<Buffer> {
  const { req: request, state } = ctx;
  const { maxBytes } = limit;
  const encoding = request.headers['content-encoding']?.toLowerCase() ?? 'identity';
  if (encoding !== 'identity' && encoding !== 'gzip') {
    throw new RequestProblem(
      'wrongContentType',
      `the content encoding "${encoding}" is not understood`,
      'Send the body as it is, or with Content-Encoding: gzip.',
    );
  }
  const isGzip = encoding === 'gzip';
  const length = isGzip ? null : (request.headers['content-length'] ?? null);
  try {
    if (isGzip) return await unpack(request, state, maxBytes);
    const bytes = takeAll(request, state, maxBytes);
    return bytes ?? (await readWhole(request, state, { limit: maxBytes, length }));
  } catch (error) {
    discardRest(request, discardFactor * maxBytes);
    throw bodyProblem(error, limit);
  }
}

/** Most bodies have come whole with their heads: for them nothing has to be waited for. */
function takeAll(
  request: IncomingMessage,
  { visit }: GatewayState,
  maxBytes: number,
): Buffer | undefined {
  if (!request.complete || request.destroyed || request.readableLength > maxBytes) return undefined;
  const bytes: Buffer = request.read() ?? Buffer.alloc(0);
  const problem = visit?.took(bytes.length);
  if (problem !== undefined) throw problem;
  return bytes;
}

/**
 * Reads on without keeping anything: a connection that is closed on a client that still sends is
 * reset, and the client never sees the answer. Who sends on and on is cut off.
 */
function discardRest(request: IncomingMessage, limitBytes: number): void {
  let bytes = 0;
  request.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > limitBytes) request.destroy();
  });
  request.resume();
}

async function readWhole(
  stream: Readable,
  state: GatewayState,
  options: { readonly limit: number; readonly length?: string | null },
): Promise<Buffer> {
  // Whoever reads hears of it as of a broken connection; when nobody does any more, nobody minds.
  const stop = (error: Error): unknown => stream.emit('error', error);
  const ignore = (): void => undefined;
  const count = ({ length }: Buffer): void => {
    const problem = state.visit?.took(length);
    if (problem !== undefined) stop(problem);
  };
  const timer = setTimeout(() => stop(lateBody), leftMs({ state }));
  stream.on('error', ignore).on('data', count);
  try {
    return await rawBody(stream, options);
  } finally {
    clearTimeout(timer);
    stream.off('error', ignore).off('data', count);
  }
}

const lateBody = new RequestProblem(
  'requestTimeout',
  'the body did not arrive whole before the deadline of the request',
  'Send it faster, or allow more time with X-Deadline-Ms.',
);

async function unpack(
  request: IncomingMessage,
  state: GatewayState,
  limitBytes: number,
): Promise<Buffer> {
  // Nothing of it would ever come, not even its end.
  if (request.destroyed) throw new Error('aborted');
  const gunzip = createGunzip();
  request.on('error', error => gunzip.destroy(error));
  try {
    return await readWhole(request.pipe(gunzip), state, { limit: limitBytes });
  } finally {
    request.unpipe(gunzip);
    gunzip.destroy();
  }
}

function bodyProblem(error: unknown, { maxBytes, hint }: BodyLimit): Error {
  if (error instanceof RequestProblem || error instanceof ClusterError) return error;
  const { type, code, message } = error as { type?: string; code?: string; message?: string };
  if (type === 'entity.too.large') {
    return new RequestProblem('tooLarge', `the body is larger than ${maxBytes} bytes`, hint);
  }
  const isBrokenGzip = code?.startsWith('Z_') === true;
  return new RequestProblem(
    'badBody',
    isBrokenGzip ? 'the body is not sound gzip' : `the body did not arrive whole (${message})`,
    'Send the whole body again.',
  );
}
