import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { decode, encode } from '../../../src/common/codec/codec.ts';
import { bytes, count, fields, list } from '../../../src/common/codec/codecs.ts';
import { captureSections } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { usedBytes } from '../../../src/machines/runtime/quota/memory-usage.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { encodeResult } from '../../../src/machines/runtime/result.ts';
import ledger from '../ledger-machine.ts';

export const logCodec = list(fields({ term: count(), wallMs: count(), payload: bytes() }), {
  max: 10_000,
});
export type RecordedLog = ReturnType<typeof logCodec.read>;

export const toRecordedPath = (level: number, extension: 'gz' | 'txt'): string =>
  `test/compatibility/old-logs/recorded/level-${level}.${extension}`;

export const readLog = (level: number): RecordedLog =>
  decode(logCodec, gunzipSync(readFileSync(toRecordedPath(level, 'gz'))));

const entriesPerLine = 100;

/**
 * Applies a log. Returns a line for every 100 entries, with digests of their results, of the memory
 * estimate after each of them, and of each machine's snapshot rows after the last.
 */
export function describeReplay(log: RecordedLog): string[] {
  const state = createReplicatedState();
  state.definitions = [ledger];
  const lines: string[] = [];
  let parts = new Digests();
  for (const [offset, entry] of log.entries()) {
    const index = offset + 1;
    for (const { result, hadEffect } of applyEntry(state, { ...entry, index, kind: 'command' }))
      parts.add('results', `${index} ${hadEffect}`, encodeResult(result));
    parts.add('memory', `${usedBytes(state)}`);
    if (index % entriesPerLine !== 0 && index !== log.length) continue;
    addRows(parts, state);
    lines.push(`${index} ${parts}`);
    parts = new Digests();
  }
  return lines;
}

/** A section without rows adds nothing, so a later level can add sections and machines. */
function addRows(parts: Digests, state: ReplicatedState): void {
  for (const { machine, name, rule, rows } of captureSections(state)) {
    for (const row of rows) parts.add(machine, name, encode(rule.row, row));
  }
}

class Digests {
  readonly #hashes = new Map<string, ReturnType<typeof createHash>>();

  add(name: string, label: string, data: Uint8Array = new Uint8Array()): void {
    const hash = this.#hashes.get(name) ?? createHash('sha256');
    this.#hashes.set(name, hash.update(`${label} ${data.length}\n`).update(data));
  }

  toString(): string {
    return [...this.#hashes]
      .map(([name, hash]) => `${name}=${hash.digest('hex').slice(0, 8)}`)
      .join(' ');
  }
}
