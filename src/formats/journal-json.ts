import { asBuffer } from '../common/codec/byte-string.ts';
import { splitJsonArray } from '../common/codec/split-json-array.ts';

/*
 * The JSON of journal entries, which servers send and gateways pass on. It is built by concatenation,
 * so entries keep their exact bytes, including large numbers.
 */

/** One entry of a page, or a group of consecutive entries. */
export type PageItem = {
  readonly seq: number;
  readonly term: number;
  readonly data: Uint8Array;
  /** The time of the append. */
  readonly wallMs: number;
  readonly stream?: string | undefined;
  /** The trace context of the append, as JSON. */
  readonly trace?: string | undefined;
  /** Set only if the read was grouped: `data` holds this many entries, separated by commas. */
  readonly groupSize?: number | undefined;
};

const dayMs = 86_400_000;
/** The longest members around an item's data, without its stream and its trace. */
const itemOverheadBytes = 160;
const [traceName, dataName, escapedDataName] = [',"trace":', ',"data":', ',"\\u0064ata":'];
const [quote, backslash] = [0x22, 0x5c];
const [arrayStart, arrayEnd] = [Buffer.from('['), Buffer.from(']')];

/** Returns an upper bound. A character takes at most 3 bytes, or 6 if it is escaped. */
export const estimateJsonBytes = (items: readonly PageItem[]): number =>
  items.reduce(
    (sum, { data, stream = '', trace = '' }) =>
      sum + itemOverheadBytes + data.length + 6 * stream.length + 3 * trace.length,
    0,
  );

/** Returns the items' JSON, separated by commas. `onItem` receives the offset at which each ends. */
export function writeItems(
  items: readonly PageItem[],
  onItem?: (item: PageItem, end: number) => void,
): Buffer {
  const json = Buffer.allocUnsafe(estimateJsonBytes(items));
  let offset = 0;
  for (const item of items) {
    offset = writeItem(json, offset === 0 ? 0 : writeAscii(json, offset, ','), item);
    onItem?.(item, offset);
  }
  return json.subarray(0, offset);
}

/** The inverse of `writeItems`. It parses no entry's data. */
export const readItems = (json: Uint8Array): PageItem[] =>
  splitJsonArray(Buffer.concat([arrayStart, json, arrayEnd])).map(item => readItem(asBuffer(item)));

type ItemHeader = Pick<PageItem, 'seq' | 'term' | 'stream'> & {
  readonly time: string;
  readonly trace?: unknown;
  readonly count?: number;
};

function readItem(json: Buffer): PageItem {
  const headerEnd = json.indexOf(dataName);
  const text = json.toString('utf8', 0, headerEnd);
  const { seq, term, time, stream, trace, count }: ItemHeader = JSON.parse(`${text}}`);
  const bracketBytes = count === undefined ? 0 : 1;
  const data = json.subarray(headerEnd + dataName.length + bracketBytes, -1 - bracketBytes);
  const item = { seq, term, data, wallMs: Date.parse(time), stream, groupSize: count };
  if (trace === undefined) return item;
  const traceEnd = count === undefined ? text.length : text.lastIndexOf(',');
  const traceText = text.slice(text.indexOf(traceName) + traceName.length, traceEnd);
  return Object.assign(item, { trace: traceText.replaceAll(escapedDataName, dataName) });
}

/* Each of the following writes at an offset, and returns the next one. */

/** `data` is the last member, so a reader can take it without parsing it. */
function writeItem(json: Buffer, start: number, item: PageItem): number {
  const { seq, term, wallMs, stream, trace, groupSize, data } = item;
  let offset = writeAscii(json, writeAscii(json, start, '{"seq":'), String(seq));
  offset = writeAscii(json, writeAscii(json, offset, ',"term":'), String(term));
  offset = writeTime(json, offset, wallMs);
  if (stream !== undefined)
    offset = writeString(json, writeAscii(json, offset, ',"stream":'), stream);
  // Readers take the first `,"data":` for the start of the data, so no header may look like it.
  if (trace !== undefined)
    offset += json.write(traceName + trace.replaceAll(dataName, escapedDataName), offset);
  if (groupSize !== undefined)
    offset = writeAscii(json, writeAscii(json, offset, ',"count":'), String(groupSize));
  offset = writeAscii(json, offset, groupSize === undefined ? dataName : ',"data":[');
  json.set(data, offset);
  return writeAscii(json, offset + data.length, groupSize === undefined ? '}' : ']}');
}

/** For short text, a loop is faster than `Buffer.write`. */
function writeAscii(json: Buffer, offset: number, text: string): number {
  for (let index = 0; index < text.length; index += 1)
    json[offset + index] = text.charCodeAt(index);
  return offset + text.length;
}

function writeString(json: Buffer, offset: number, text: string): number {
  json[offset] = quote;
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index);
    if (code < 0x20 || code > 0x7e || code === quote || code === backslash)
      return offset + json.write(JSON.stringify(text), offset);
    json[offset + 1 + index] = code;
  }
  return writeAscii(json, offset + 1 + text.length, '"');
}

/** Formatting a Date takes longer than the rest of an entry, and neighbours mostly share their day. */
let lastDay = { number: -1, json: Buffer.alloc(0) };

function writeTime(json: Buffer, start: number, wallMs: number): number {
  const number = Math.floor(wallMs / dayMs);
  if (number !== lastDay.number) {
    const date = new Date(number * dayMs).toISOString().slice(0, -13);
    lastDay = { number, json: Buffer.from(`,"time":"${date}`) };
  }
  json.set(lastDay.json, start);
  const ms = (wallMs - number * dayMs) | 0;
  let offset = writeDigits(json, start + lastDay.json.length, ms / 3_600_000, 2, ':');
  offset = writeDigits(json, offset, (ms % 3_600_000) / 60_000, 2, ':');
  offset = writeDigits(json, offset, (ms % 60_000) / 1000, 2, '.');
  return writeDigits(json, offset, ms % 1000, 3, 'Z"');
}

function writeDigits(
  json: Buffer,
  offset: number,
  value: number,
  count: number,
  suffix: string,
): number {
  for (let index = count - 1, rest = value | 0; index >= 0; index -= 1, rest = (rest / 10) | 0)
    json[offset + index] = 0x30 + (rest % 10);
  return writeAscii(json, offset + count, suffix);
}
