import { type ByteString, byteStringOf } from '../../../common/codec/byte-string.ts';
import { isCount, isTransaction, type OldTransaction } from './old-transaction.ts';

/*
 * Decodes the command format of version 0.1: a 4-byte length, a JSON header of that length, then
 * the raw data. This format is read but never written.
 */

/** A legacy command starts with the zero high byte of its length. No current command has code 0. */
export const isOldCommand = (payload: Uint8Array): boolean => payload[0] === 0;

/** Starts a session. Its id is the index of the log entry that holds this command. */
type OpenSession = { readonly kind: 'openSession'; readonly nonce: string };

/** Proposed by the leader to advance log time, so that keys and locks expire. */
type Tick = {
  readonly kind: 'tick';
  /** A new size limit for idempotency records, from the leader's configuration. */
  readonly idempotencyMaxBytes?: number;
};

/** The session fields that deduplicate a retried command. */
type SessionFrame = {
  readonly session: number;
  /** The command's sequence number within its session. A retry reuses the number. */
  readonly sequence: number;
  /** The client no longer needs the results for sequence numbers below this one. */
  readonly ackedBelow: number;
};

/** Appends a batch of JSON objects to the journal atomically. */
type PutRequest = {
  readonly kind: 'put';
  readonly batchId: string;
  /** A client-chosen key that makes a repeated write take effect only once. */
  readonly idempotencyKey: string | undefined;
  /** Identifies the content of the request that used `idempotencyKey`. */
  readonly fingerprint: string | undefined;
  /** How many objects `data` holds. */
  readonly count: number;
  /** A JSON array of objects, exactly as submitted. */
  readonly data: Uint8Array;
};
export type OldPut = PutRequest & SessionFrame;

/** An atomic transaction over keys, locks and the journal. */
type OldTransactRequest = { readonly kind: 'transact' } & OldTransaction;
export type OldTransact = OldTransactRequest & SessionFrame;

/** A client request together with its session fields. */
export type OldSessionCommand = OldPut | OldTransact;
export type OldCommand = OpenSession | Tick | OldSessionCommand;

const textMaxLength = 256;
const decoder = new TextDecoder('utf-8', { fatal: true });

/** The binary field of each comparison or operation. The header stores only its length. */
const bytesFields = { value: 'value', set: 'value', append: 'data' } as const;
type OldPart = Readonly<Record<string, unknown>>;
const bytesFieldOf = (part: OldPart): 'value' | 'data' | undefined =>
  bytesFields[String(part['what'] ?? part['op']) as keyof typeof bytesFields];

/**
 * Decodes a legacy command, or returns undefined if it is malformed. Committed entries cannot be
 * removed, so decoding must never throw and must give the same result on every server.
 */
export function decodeOldCommand(bytes: Uint8Array): OldCommand | undefined {
  if (bytes.length < 4) return undefined;
  const headerEnd = 4 + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  if (headerEnd > bytes.length) return undefined;
  const header = parseHeader(bytes.subarray(4, headerEnd));
  const data = bytes.subarray(headerEnd);
  switch (header?.['kind']) {
    case 'openSession':
      return openSessionOf(header);
    case 'tick':
      return tickOf(header);
    case 'put':
      return putOf(header, data);
    case 'transact':
      return transactOf(header, data);
    default:
      return undefined;
  }
}

type Header = Readonly<Record<string, unknown>>;

function parseHeader(bytes: Uint8Array): Header | undefined {
  try {
    const header: unknown = JSON.parse(decoder.decode(bytes));
    return typeof header === 'object' && header !== null ? (header as Header) : undefined;
  } catch {
    return undefined;
  }
}

const isText = (value: unknown): value is string =>
  typeof value === 'string' && value.length <= textMaxLength;
const isOptionalText = (value: unknown): value is string | undefined =>
  value === undefined || isText(value);

function openSessionOf({ nonce }: Header): OpenSession | undefined {
  return isText(nonce) ? { kind: 'openSession', nonce } : undefined;
}

function tickOf({ idempotencyMaxBytes }: Header): Tick {
  return isCount(idempotencyMaxBytes) ? { kind: 'tick', idempotencyMaxBytes } : { kind: 'tick' };
}

function frameOf({ session, sequence, ackedBelow }: Header): SessionFrame | undefined {
  const areCounts = isCount(session) && isCount(sequence) && isCount(ackedBelow);
  return areCounts ? { session, sequence, ackedBelow } : undefined;
}

function putOf(header: Header, data: Uint8Array): OldPut | undefined {
  const { batchId, idempotencyKey, fingerprint, count } = header;
  const frame = frameOf(header);
  if (frame === undefined || !isCount(count) || count === 0 || !isText(batchId)) return undefined;
  if (!isOptionalText(idempotencyKey) || !isOptionalText(fingerprint)) return undefined;
  return { kind: 'put', ...frame, batchId, idempotencyKey, fingerprint, count, data };
}

function transactOf(header: Header, data: Uint8Array): OldTransact | undefined {
  const frame = frameOf(header);
  const { compare, success, failure } = header;
  const areLists = Array.isArray(compare) && Array.isArray(success) && Array.isArray(failure);
  if (frame === undefined || !areLists) return undefined;
  const reader = new BytesReader(data);
  const parts = {
    compare: compare.map(part => reader.fill(part)),
    success: success.map(part => reader.fill(part)),
    failure: failure.map(part => reader.fill(part)),
  };
  if (!reader.isAtEnd || !isTransaction(parts)) return undefined;
  return { kind: 'transact', ...frame, ...(parts as unknown as OldTransaction) };
}

/** Replaces the lengths in a header's binary fields with the data that follows the header. */
class BytesReader {
  readonly #data: Uint8Array;
  #offset = 0;

  constructor(data: Uint8Array) {
    this.#data = data;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#data.length;
  }

  fill(part: unknown): OldPart | undefined {
    if (typeof part !== 'object' || part === null) return undefined;
    const fields = part as OldPart;
    const field = bytesFieldOf(fields);
    return field === undefined ? fields : { ...fields, [field]: this.#take(fields[field]) };
  }

  #take(length: unknown): ByteString | undefined {
    if (!isCount(length) || this.#offset + length > this.#data.length) return undefined;
    this.#offset += length;
    return byteStringOf(this.#data.subarray(this.#offset - length, this.#offset));
  }
}
