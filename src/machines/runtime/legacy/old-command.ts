import { type ByteString, toByteString } from '../../../common/codec/byte-string.ts';
import { isCount, isTransaction, type LegacyTransaction } from './old-transaction.ts';

/*
 * Decodes the command format of version 0.1: a 4-byte length, a JSON header of that length, then
 * the raw data. This format is read but never written.
 */

/**
 * Whether the payload has the 0.1 command format. Such a payload starts with 0, the high byte of
 * its header length, and no current command has type code 0.
 */
export const isLegacyCommand = (payload: Uint8Array): boolean => payload[0] === 0;

/** Starts a session. Its id is the index of the log entry that holds this command. */
type OpenSession = { readonly kind: 'openSession'; readonly nonce: string };

/** Proposed by the leader to advance log time, so that keys and locks expire. */
type Tick = {
  readonly kind: 'tick';
  /** A new size limit for idempotency records, from the leader's configuration. */
  readonly idempotencyMaxBytes?: number;
};

/** The session fields that deduplicate a retried command. */
type SessionFields = {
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
export type LegacyPut = PutRequest & SessionFields;

/** An atomic transaction over keys, locks and the journal. */
type LegacyTransactRequest = { readonly kind: 'transact' } & LegacyTransaction;
export type LegacyTransact = LegacyTransactRequest & SessionFields;

/** A client request together with its session fields. */
export type LegacySessionCommand = LegacyPut | LegacyTransact;
export type LegacyCommand = OpenSession | Tick | LegacySessionCommand;

const textMaxLength = 256;
const decoder = new TextDecoder('utf-8', { fatal: true });

/** The binary field of each comparison or operation. The header stores only its length. */
const binaryFieldNames = { value: 'value', set: 'value', append: 'data' } as const;
type LegacyClause = Readonly<Record<string, unknown>>;
const getBinaryField = (clause: LegacyClause): 'value' | 'data' | undefined =>
  binaryFieldNames[String(clause['what'] ?? clause['op']) as keyof typeof binaryFieldNames];

/**
 * Decodes a legacy command, or returns undefined if it is malformed. Committed entries cannot be
 * removed, so decoding must never throw and must give the same result on every server.
 */
export function decodeLegacyCommand(bytes: Uint8Array): LegacyCommand | undefined {
  if (bytes.length < 4) return undefined;
  const headerEnd = 4 + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  if (headerEnd > bytes.length) return undefined;
  const header = parseHeader(bytes.subarray(4, headerEnd));
  const data = bytes.subarray(headerEnd);
  switch (header?.['kind']) {
    case 'openSession':
      return parseOpenSession(header);
    case 'tick':
      return parseTick(header);
    case 'put':
      return parsePut(header, data);
    case 'transact':
      return parseTransact(header, data);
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

function parseOpenSession({ nonce }: Header): OpenSession | undefined {
  return isText(nonce) ? { kind: 'openSession', nonce } : undefined;
}

function parseTick({ idempotencyMaxBytes }: Header): Tick {
  return isCount(idempotencyMaxBytes) ? { kind: 'tick', idempotencyMaxBytes } : { kind: 'tick' };
}

function parseSessionFields({ session, sequence, ackedBelow }: Header): SessionFields | undefined {
  const areValidCounts = isCount(session) && isCount(sequence) && isCount(ackedBelow);
  return areValidCounts ? { session, sequence, ackedBelow } : undefined;
}

function parsePut(header: Header, data: Uint8Array): LegacyPut | undefined {
  const { batchId, idempotencyKey, fingerprint, count } = header;
  const sessionFields = parseSessionFields(header);
  if (sessionFields === undefined || !isCount(count) || count === 0 || !isText(batchId))
    return undefined;
  if (!isOptionalText(idempotencyKey) || !isOptionalText(fingerprint)) return undefined;
  return { kind: 'put', ...sessionFields, batchId, idempotencyKey, fingerprint, count, data };
}

function parseTransact(header: Header, data: Uint8Array): LegacyTransact | undefined {
  const sessionFields = parseSessionFields(header);
  const { compare, success, failure } = header;
  const areLists = Array.isArray(compare) && Array.isArray(success) && Array.isArray(failure);
  if (sessionFields === undefined || !areLists) return undefined;
  const reader = new BinaryFieldReader(data);
  const clauses = {
    compare: compare.map(clause => reader.fill(clause)),
    success: success.map(clause => reader.fill(clause)),
    failure: failure.map(clause => reader.fill(clause)),
  };
  if (!reader.isAtEnd || !isTransaction(clauses)) return undefined;
  return { kind: 'transact', ...sessionFields, ...(clauses as unknown as LegacyTransaction) };
}

/** Replaces the lengths in a header's binary fields with the data that follows the header. */
class BinaryFieldReader {
  readonly #data: Uint8Array;
  #offset = 0;

  constructor(data: Uint8Array) {
    this.#data = data;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#data.length;
  }

  fill(clause: unknown): LegacyClause | undefined {
    if (typeof clause !== 'object' || clause === null) return undefined;
    const fields = clause as LegacyClause;
    const field = getBinaryField(fields);
    return field === undefined ? fields : { ...fields, [field]: this.#take(fields[field]) };
  }

  #take(length: unknown): ByteString | undefined {
    if (!isCount(length) || this.#offset + length > this.#data.length) return undefined;
    this.#offset += length;
    return toByteString(this.#data.subarray(this.#offset - length, this.#offset));
  }
}
