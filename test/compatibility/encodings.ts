import type { ByteReader } from '../../src/common/codec/byte-reader.ts';
import { type Codec, decode, encode, type FieldCodecs } from '../../src/common/codec/codec.ts';
import { fields } from '../../src/common/codec/codecs.ts';
import { idempotencySection } from '../../src/machines/contract/idempotency-section.ts';
import { IdempotencyTable } from '../../src/machines/contract/idempotency-table.ts';
import type { SnapshotRule } from '../../src/machines/contract/machine.ts';
import { machines } from '../../src/machines/runtime/registry.ts';
import { Random } from '../../src/simulation/core/random.ts';

/** A codec's name, bytes in hexadecimal, and the JSON text of the value that they decode to. */
export type EncodingSample = readonly [name: string, hex: string, json: string];

/** The codec of every operation, condition, query, watch and snapshot section, by name. */
export function listCodecs(): ReadonlyMap<string, Codec<unknown>> {
  const codecs = new Map<string, Codec<unknown>>();
  const add = (name: string, input: FieldCodecs, output?: FieldCodecs): void => {
    codecs.set(`${name} input`, fields(input));
    if (output !== undefined) codecs.set(`${name} output`, fields(output));
  };
  for (const { name, operations, conditions, queries, changes } of machines) {
    for (const [key, rule] of Object.entries(operations)) {
      add(`operation ${name}.${key}`, rule.input, rule.output);
    }
    for (const [key, rule] of Object.entries(queries)) {
      add(`query ${name}.${key}`, rule.input, rule.output);
    }
    for (const [key, rule] of Object.entries(conditions)) {
      add(`condition ${name}.${key}`, rule.input);
    }
    if (changes !== undefined) add(`watch ${name}`, changes.input, changes.output);
  }
  for (const { name, parts } of machines) {
    for (const [key, { row }] of Object.entries(parts) as [
      string,
      Partial<SnapshotRule<unknown>>,
    ][]) {
      if (row !== undefined) codecs.set(`part ${name}.${key}`, row);
    }
  }
  return codecs;
}

/** Whether a line of `encodings.tsv` describes stored bytes. Queries and watches are only sent. */
export const isStoredEncoding = (line: string): boolean => !/^(query|watch) /.test(line);

/** Lists the lines of `encodings.tsv` whose bytes no longer decode and encode as recorded. */
export function findEncodingBreaks(lines: readonly string[]): string[] {
  const codecs = listCodecs();
  return lines.flatMap(line => {
    const [name = '', hex = ''] = line.split('\t');
    const codec = codecs.get(name);
    if (codec === undefined) return [`${name} was removed`];
    try {
      const actual = roundTrip(name, codec, Buffer.from(hex, 'hex')).join('\t');
      return actual === line ? [] : [`expected ${line}, got ${actual}`];
    } catch (error) {
      return [`${name} cannot decode ${hex}: ${error}`];
    }
  });
}

/** Decodes bytes and encodes the value again. The JSON text preserves the order of the fields. */
function roundTrip(name: string, codec: Codec<unknown>, bytes: Buffer): EncodingSample {
  const value = decode(codec, bytes);
  const json = JSON.stringify(value, (_, field) => {
    if (typeof field !== 'object') return field ?? null;
    // Compare snapshot records by their values only. Their field names are neither stored nor
    // public, so they may change.
    return name.startsWith('part ') ? Object.values(field) : field;
  });
  return [name, encode(codec, value).toString('hex'), json];
}

const drawsPerCodec = 400;
const attemptsPerDrawMax = 20_000;

/**
 * Generates random values for each codec, and yields those that cover a field or enum value not
 * seen before.
 */
export function* generateSamples(): Generator<EncodingSample> {
  const random = new Random(1);
  for (const [name, codec] of listCodecs()) {
    const seen = new Set<string>();
    for (let draw = 0; draw < drawsPerCodec; draw += 1) {
      const bytes =
        codec === idempotencySection.row ? encodePage() : drawEncoding(name, codec, random);
      const countBefore = seen.size;
      for (const feature of listFeatures('', decode(codec, bytes))) seen.add(feature);
      if (seen.size > countBefore) yield roundTrip(name, codec, bytes);
    }
  }
}

function listFeatures(path: string, value: unknown): string[] {
  if (typeof value === 'string' && /^(?!x)[a-zA-Z=!<>]+$/.test(value)) return [`${path}=${value}`];
  if (value === undefined) return [];
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [path];
  const children = Object.entries(value).flatMap(([key, field]) =>
    listFeatures(Array.isArray(value) ? `${path}[]` : `${path}.${key}`, field),
  );
  return [path, ...children];
}

/** Random primitives never give a page whose length matches its record count. */
function encodePage(): Buffer {
  const table = new IdempotencyTable();
  table.add('id', 'content', { term: 1, index: 2, atMs: 3, encodedResult: Uint8Array.of(4) });
  const [page] = idempotencySection.capture(table);
  return encode(idempotencySection.row, page);
}

/** Feeds random primitives to the decoder, and backtracks when it rejects one. */
function drawEncoding(name: string, codec: Codec<unknown>, random: Random): Buffer {
  const choices: number[] = [];
  let position = 0;
  const choose = (candidate: number): number => {
    if (position === choices.length) choices.push(candidate);
    return choices[position++] ?? candidate;
  };
  const fill = (length: number): string => {
    if (length > 16) throw new RangeError('too long for a sample');
    return 'x'.repeat(length);
  };
  const reader: Partial<ByteReader> = {
    remainingBytes: 1,
    byte: () => choose(random.chance(0.3) ? 1 : random.below(random.pick([2, 16]))),
    count: () => choose(random.pick([1, 1, random.below(10), random.below(20_000)])),
    float: () => choose(random.below(100) / 4),
    utf8: () => `x${choose(random.below(100))}`,
    latin1: fill,
    raw: length => Buffer.from(fill(length)),
  };
  let cause: unknown;
  for (let attempt = 0; attempt < attemptsPerDrawMax; attempt += 1) {
    position = 0;
    try {
      return encode(codec, codec.read(reader as ByteReader));
    } catch (error) {
      cause = error;
      choices.length = Math.max(0, position - 1 - (random.chance(0.1) ? random.below(8) : 0));
    }
  }
  throw new Error(`cannot generate a value for ${name}`, { cause });
}
