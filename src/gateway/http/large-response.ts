import { Readable } from 'node:stream';
import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { Outbox } from '../../common/memory/outbox.ts';
import type { Exchange } from './exchange.ts';
import { FastExchange } from './fast-exchange.ts';
import { setSecurityHeaders } from './guards/origin-check.ts';
import { holdForRequest } from './request-buffers.ts';
import { buffersFullError, requireTimeLeftMs } from './request-state.ts';

/** A connection has one response at a time, so the limit on connections bounds shorter ones. */
const uncountedMaxLength = 32 * 1024;
/** An estimate of the buffers along the pipeline of a streamed body whose client does not read. */
const pausedStreamBytes = 256 * 1024;
/** The part of the remaining time that a read may wait for memory. It needs the rest to run. */
const waitFraction = 0.8;

/** The reads that wait for memory, by URL. */
const waitingReads = new Map<string, { readonly sizeBytes: number; count: number }>();

/**
 * Makes a read wait before it runs if an identical one is waiting, because its response would only
 * be dropped too. Returns undefined otherwise.
 */
export function joinWaitingReads(
  ctx: Exchange,
  read: () => Promise<void> | void,
): Promise<void> | undefined {
  const waiting = waitingReads.size > 0 && ctx.method === 'GET' && waitingReads.get(ctx.url);
  return waiting ? repeatWhenReserved(ctx, waiting.sizeBytes, read) : undefined;
}

/**
 * Sends the response that a route has set, if it is large, and counts it in the buffer budget.
 * Returns undefined, or a promise if the response has to wait.
 *
 * The size of a response is known only once it exists. If that of a read does not fit, it is
 * dropped, and `repeatRead` produces it again when its memory has been reserved.
 */
export function sendIfLarge(
  ctx: Exchange,
  repeatRead: (() => Promise<void> | void) | undefined,
): Promise<void> | undefined {
  const content = serializeIfLarge(ctx);
  if (content === undefined) return undefined;
  const holder = holdForRequest(ctx, 'response');
  const sizeBytes = Buffer.byteLength(content);
  const canWait = repeatRead !== undefined && ctx.status === 200 && !holder.isClosed;
  if (canWait && !holder.tryAdd(sizeBytes)) {
    discardResponse(ctx);
    return repeatWhenReserved(ctx, sizeBytes, repeatRead);
  }
  holder.resize(0);
  // The string would otherwise stay on the heap for as long as the client takes.
  const bytes = typeof content === 'string' ? Buffer.from(content) : content;
  ctx.body = bytes;
  ctx.length = sizeBytes;
  ctx.respond = false;
  // A write error means that the client has disconnected.
  ctx.res.on('error', () => undefined);
  ctx.flushHeaders();
  const outbox = new Outbox(ctx.res, holder);
  outbox.write(bytes);
  outbox.end(() => ctx.res.end());
  return undefined;
}

async function repeatWhenReserved(
  ctx: Exchange,
  sizeBytes: number,
  repeatRead: () => Promise<void> | void,
): Promise<void> {
  const reservation = holdForRequest(ctx, 'response');
  try {
    if (!(await reserve(ctx, reservation, sizeBytes))) throw buffersFullError;
    await repeatRead();
  } finally {
    reservation.close();
  }
  await sendIfLarge(ctx, undefined);
}

async function reserve(ctx: Exchange, holder: BufferHolder, sizeBytes: number): Promise<boolean> {
  const timeoutMs = waitFraction * requireTimeLeftMs(ctx);
  const { url } = ctx;
  const waiting = waitingReads.get(url) ?? { sizeBytes, count: 0 };
  waitingReads.set(url, waiting);
  waiting.count += 1;
  const hasRoom = await holder.waitFor(sizeBytes, timeoutMs);
  waiting.count -= 1;
  if (waiting.count === 0) waitingReads.delete(url);
  return hasRoom;
}

/** Converts an object to JSON, and returns the body if it is large and complete. */
function serializeIfLarge(ctx: Exchange): string | Buffer | undefined {
  const { body } = ctx;
  if (body === undefined || body === null || ctx.method === 'HEAD') return undefined;
  if (typeof body === 'string' || Buffer.isBuffer(body))
    return body.length > uncountedMaxLength ? body : undefined;
  if (body instanceof Readable) return void countWhilePaused(ctx, body);
  const json = JSON.stringify(body);
  // Koa has set the type already.
  if (ctx instanceof FastExchange) ctx.type = 'application/json; charset=utf-8';
  ctx.body = json;
  return json.length > uncountedMaxLength ? json : undefined;
}

/** Koa pipes a streamed body, which pauses it while the client is behind. */
function countWhilePaused(ctx: Exchange, body: Readable): void {
  const holder = holdForRequest(ctx, 'response');
  const count = (): void => {
    holder.setState('awaitsClient');
    holder.resize(ctx.res.writableNeedDrain ? pausedStreamBytes : 0);
  };
  body.on('pause', count).on('resume', count);
}

function discardResponse(ctx: Exchange): void {
  if (ctx instanceof FastExchange) ctx.reset();
  else {
    ctx.body = '';
    for (const name of ctx.res.getHeaderNames()) ctx.res.removeHeader(name);
  }
  setSecurityHeaders(ctx);
  ctx.set('X-Request-Id', ctx.state.requestId);
}
