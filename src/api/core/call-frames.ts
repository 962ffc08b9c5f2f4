import { sharedCallsMax } from './shared-calls.ts';

/*
 * The protocol of the SDK's WebSocket. Each binary message is a frame, whose first byte is its kind.
 *
 * - `calls`: the length of a header (32 bits, little-endian), the header, and the bodies of the calls.
 *   The header is a JSON array with `callFieldCount` items for each call.
 * - `results`: a JSON array with the gateway's role, and then the ID, status and body of each result.
 * - `chunks` and `credits` carry event streams; see `stream-frames.ts`.
 */

/**
 * The handshake is a `POST /v1/calls`, so that every rule of a proxy for that route covers the socket.
 * With the `GET` of RFC 6455, a proxy that allows only `GET` would let writes through.
 */
export const [socketMethod, socketPath] = ['POST', '/v1/calls'] as const;
/** The subprotocol. Once released, it needs a new name for further routes or kinds of frames. */
export const socketProtocol = 'gossip-raft.1';
export const frameKinds = { calls: 1, results: 2, chunks: 3, credits: 4 } as const;
/** A read with a longer response must be repeated in a request of its own. */
export const socketReadMaxLength = 512 * 1024;
/**
 * The close code with which a gateway promises that no call without a result has started. It is a
 * private code, because a proxy can send the standard ones.
 */
export const drainedCloseCode = 4000;

export type FrameCall<Body> = {
  readonly id: number;
  readonly method: string;
  /** The path with its query. */
  readonly path: string;
  readonly deadlineMs: number;
  readonly idempotencyKey: string | undefined;
  readonly body: Body;
};

/** The ID, status and body of each result follow the role. */
export type ResultItems = readonly [role: string, ...results: unknown[]];

const callFieldCount = 6;
const headerStart = 5;
const noBytes = Buffer.alloc(0);

export function encodeCalls(calls: readonly FrameCall<string | undefined>[]): Buffer {
  const fields: unknown[] = [];
  let bodiesBytes = 0;
  for (const { id, method, path, deadlineMs, idempotencyKey = null, body } of calls) {
    const bodyBytes = body === undefined ? 0 : Buffer.byteLength(body);
    fields.push(id, method, path, deadlineMs, idempotencyKey, bodyBytes);
    bodiesBytes += bodyBytes;
  }
  const header = JSON.stringify(fields);
  const headerBytes = Buffer.byteLength(header);
  const frame = Buffer.allocUnsafe(headerStart + headerBytes + bodiesBytes);
  frame[0] = frameKinds.calls;
  frame.writeUInt32LE(headerBytes, 1);
  let offset = headerStart + frame.write(header, headerStart);
  for (const { body } of calls) if (body !== undefined) offset += frame.write(body, offset);
  return frame;
}

/** Throws if the frame is malformed. The bodies are views of it. */
export function decodeCalls(frame: Buffer): FrameCall<Buffer>[] {
  if (frame[0] !== frameKinds.calls) throw new Error('the kind of the frame is unknown');
  let offset = headerStart + frame.readUInt32LE(1);
  const fields: unknown = JSON.parse(frame.toString('utf8', headerStart, offset));
  const count = Array.isArray(fields) ? fields.length / callFieldCount : 0;
  if (!Array.isArray(fields) || count === 0 || count > sharedCallsMax)
    throw new Error(`a frame needs 1 to ${sharedCallsMax} calls`);
  const calls: FrameCall<Buffer>[] = [];
  for (let at = 0; at < fields.length; at += callFieldCount) {
    const [id, method, path, deadlineMs, key, bodyBytes] = fields.slice(at, at + callFieldCount);
    const isValid =
      Number.isSafeInteger(id) &&
      (method === 'GET' || method === 'POST') &&
      typeof path === 'string' &&
      typeof deadlineMs === 'number' &&
      (key === null || (typeof key === 'string' && key.isWellFormed())) &&
      Number.isSafeInteger(bodyBytes) &&
      bodyBytes >= 0;
    if (!isValid) throw new Error(`call ${calls.length} of the frame is malformed`);
    const body = bodyBytes === 0 ? noBytes : frame.subarray(offset, offset + bodyBytes);
    calls.push({ id, method, path, deadlineMs, idempotencyKey: key ?? undefined, body });
    offset += bodyBytes;
  }
  if (offset !== frame.length) throw new Error('the bodies do not have the declared length');
  return calls;
}

/** Collects the results of one frame. It joins strings, and copies each Buffer once. */
export class ResultsEncoder {
  /** The characters and bytes of the results so far. */
  length = 0;
  readonly #parts: (string | Buffer)[] = [];
  #text = '';

  add(id: number, status: number, json: string | Buffer): void {
    this.#text += `,${id},${status},`;
    this.length += json.length;
    if (typeof json === 'string') this.#text += json;
    else {
      this.#parts.push(this.#text, json);
      this.#text = '';
    }
  }

  finish(role: string): Buffer {
    const start = `${String.fromCharCode(frameKinds.results)}[${JSON.stringify(role)}`;
    if (this.#parts.length === 0) return Buffer.from(`${start}${this.#text}]`);
    const parts = [start, ...this.#parts, `${this.#text}]`];
    const frame = Buffer.allocUnsafe(parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0));
    let offset = 0;
    for (const part of parts)
      offset += typeof part === 'string' ? frame.write(part, offset) : part.copy(frame, offset);
    return frame;
  }
}

/** Throws if the frame is malformed. */
export function decodeResults(frame: Buffer): ResultItems {
  const items = frame[0] === frameKinds.results && JSON.parse(frame.toString('utf8', 1));
  if (!Array.isArray(items) || items.length % 3 !== 1 || typeof items[0] !== 'string')
    throw new Error('the response does not come from a gateway');
  return items as unknown as ResultItems;
}
