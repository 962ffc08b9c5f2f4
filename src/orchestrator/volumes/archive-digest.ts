import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { blockBytes, ContentHash } from './content-hash.ts';
import { attributePrefixes } from './tar-archives.ts';

/*
 * Parses the pax archives of GNU tar. `tar-stream` knows no sparse files, and decodes names and
 * attributes as UTF-8, which loses bytes. Strings here are Latin-1, with one character per byte.
 */

const digestBits = 256;
const paxHeaderMaxBytes = 16 * 1024 * 1024;
/** The offset and length of each field in a ustar header. */
const headerFields = {
  path: [0, 100],
  mode: [100, 8],
  uid: [108, 8],
  gid: [116, 8],
  size: [124, 12],
  type: [156, 1],
  linkpath: [157, 100],
  major: [329, 8],
  minor: [337, 8],
} as const;
const types = { pax: 'x', symlink: '2' };

type PaxRecords = ReadonlyMap<string, string>;
type Region = { readonly offset: number; readonly length: number };

/**
 * Passes a tar archive to `write`, and returns a digest of the tree in it: each path with its type,
 * owner, mode, link target, extended attributes and content. It ignores the order of the entries,
 * and where a file system has put the holes of a sparse file.
 */
export async function digestArchive(
  archive: AsyncIterable<Buffer>,
  write: (chunk: Buffer) => Promise<unknown> = async () => undefined,
): Promise<string> {
  const reader = new BlockReader(archive, write);
  let sum = 0n;
  let pax: PaxRecords = new Map();
  try {
    for (let header = await reader.read(1); header[0] !== 0; header = await reader.read(1)) {
      if (readText(header, 'type') === types.pax) {
        pax = await readPaxRecords(reader, readNumber(header, 'size'));
        continue;
      }
      const entry = [describeEntry(header, pax), await hashContent(reader, header, pax)];
      const hash = createHash('sha256').update(JSON.stringify(entry)).digest('hex');
      sum = BigInt.asUintN(digestBits, sum + BigInt(`0x${hash}`));
      pax = new Map();
    }
    await reader.skipRest();
  } finally {
    await reader.close();
  }
  return sum.toString(16);
}

function describeEntry(header: Buffer, pax: PaxRecords): readonly unknown[] {
  const name = pax.get('GNU.sparse.name') ?? pax.get('path') ?? readText(header, 'path');
  const type = readText(header, 'type');
  const attributes = [...pax]
    .filter(([key]) => attributePrefixes.some(prefix => key.startsWith(`SCHILY.xattr.${prefix}`)))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return [
    posix.normalize(name).replace(/\/$/, ''),
    type,
    ...(['uid', 'gid', 'major', 'minor'] as const).map(field => readNumber(header, field, pax)),
    type === types.symlink ? 0 : readNumber(header, 'mode') & 0o7777,
    pax.get('linkpath') ?? readText(header, 'linkpath'),
    attributes,
  ];
}

async function hashContent(reader: BlockReader, header: Buffer, pax: PaxRecords): Promise<string> {
  const sparseSize = pax.get('GNU.sparse.realsize');
  const size = Number(sparseSize ?? readNumber(header, 'size', pax));
  const regions =
    sparseSize === undefined ? [{ offset: 0, length: size }] : await readSparseMap(reader);
  const hash = new ContentHash();
  for (const { offset, length } of regions) {
    for (let position = 0; position < length;) {
      const blocks = await reader.read(Math.ceil((length - position) / blockBytes));
      hash.update(offset + position, blocks);
      position += blocks.length;
    }
  }
  return `${size} ${hash.digest()}`;
}

/** Reads the lines before a sparse file's data: a count, then the offset and length of each region. */
async function readSparseMap(reader: BlockReader): Promise<readonly Region[]> {
  const numbers: number[] = [];
  let partialLine = '';
  while (numbers.length <= 2 * (numbers[0] ?? 0)) {
    const lines = `${partialLine}${(await reader.read(1)).toString('latin1')}`.split('\n');
    partialLine = lines.pop() ?? '';
    numbers.push(...lines.map(Number));
  }
  return Array.from({ length: numbers[0] ?? 0 }, (_, index) => ({
    offset: numbers[2 * index + 1] ?? 0,
    length: numbers[2 * index + 2] ?? 0,
  }));
}

/** Reads records of the form `LENGTH KEY=VALUE\n`, whose values may be binary. */
async function readPaxRecords(reader: BlockReader, size: number): Promise<PaxRecords> {
  if (size > paxHeaderMaxBytes)
    throw new Error(`a file has more than ${paxHeaderMaxBytes} bytes of extended attributes`);
  let text = '';
  while (text.length < size) text += (await reader.read(1)).toString('latin1');
  const records = new Map<string, string>();
  for (let start = 0; start < size;) {
    const keyStart = text.indexOf(' ', start) + 1;
    const valueStart = text.indexOf('=', keyStart) + 1;
    const end = start + Number(text.slice(start, keyStart));
    if (!(start < valueStart && valueStart < end)) throw new Error('the archive is malformed');
    records.set(text.slice(keyStart, valueStart - 1), text.slice(valueStart, end - 1));
    start = end;
  }
  return records;
}

function readText(header: Buffer, field: keyof typeof headerFields): string {
  const [offset, length] = headerFields[field];
  return header.toString('latin1', offset, offset + length).split('\0', 1)[0] ?? '';
}

/** A number that is too large for the header is in the pax records. */
const readNumber = (header: Buffer, field: keyof typeof headerFields, pax?: PaxRecords): number =>
  Number(pax?.get(field) ?? (Number.parseInt(readText(header, field), 8) || 0));

/** Reads a stream in whole blocks, and passes each chunk on as it arrives. */
class BlockReader {
  readonly #chunks: AsyncIterator<Buffer>;
  readonly #write: (chunk: Buffer) => Promise<unknown>;
  #unread: Buffer = Buffer.alloc(0);

  constructor(archive: AsyncIterable<Buffer>, write: (chunk: Buffer) => Promise<unknown>) {
    this.#chunks = archive[Symbol.asyncIterator]();
    this.#write = write;
  }

  /** Returns at least one block, and at most `countMax`. */
  async read(countMax: number): Promise<Buffer> {
    while (this.#unread.length < blockBytes) {
      const chunk = await this.#next();
      if (chunk === undefined) throw new Error('the archive is incomplete');
      this.#unread = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
    }
    const length = blockBytes * Math.min(countMax, Math.floor(this.#unread.length / blockBytes));
    const blocks = this.#unread.subarray(0, length);
    this.#unread = this.#unread.subarray(length);
    return blocks;
  }

  async skipRest(): Promise<void> {
    while ((await this.#next()) !== undefined);
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  async #next(): Promise<Buffer | undefined> {
    const { done, value } = await this.#chunks.next();
    if (done === true) return undefined;
    await this.#write(value);
    return value;
  }
}
