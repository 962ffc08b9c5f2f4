import { ByteWriter } from '../../common/codec/byte-writer.ts';
import {
  type CapturedSection,
  captureSections,
} from '../../machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Hashing } from '../core/environment.ts';

/**
 * Identifies how a state is hashed. Servers compare only hashes of the same scheme, so raise it
 * whenever the hash of an existing state changes. New sections do not change it while they are empty.
 */
export const hashScheme = 1;
export const hashBytes = 8;
/** Limits on the work between two chances to yield. A row is never split. */
const stepMaxRows = 250;
const stepMaxBytes = 32 * 1024;

/** The hash of the replicated state after the log entry at `index`. Its strings are Latin-1. */
export type Checkpoint = {
  readonly index: number;
  readonly hash: string;
  /** One byte of each section's hash. It serves only to name the sections that differ. */
  readonly sectionBytes: string;
};
export type OwnCheckpoint = Checkpoint & { readonly sectionNames: readonly string[] };

/**
 * Captures the state now, and hashes it in small steps as the caller iterates. Later changes to the
 * state do not affect the result.
 */
export function hashState(
  state: ReplicatedState,
  createHash: Hashing['createHash'],
): Generator<void, OwnCheckpoint> {
  const sections = captureSections(state).filter(({ rule }) => rule.isLocal !== true);
  return hashSections(state.appliedIndex, sections, createHash);
}

function* hashSections(
  index: number,
  sections: readonly CapturedSection[],
  createHash: Hashing['createHash'],
): Generator<void, OwnCheckpoint> {
  const writer = new ByteWriter();
  const summary = new ByteWriter();
  let sectionBytes = '';
  for (const section of sections) {
    const digest = yield* hashSection(section, writer, createHash);
    sectionBytes += String.fromCharCode(digest?.[0] ?? 0);
    // Skip empty sections, because a server of another version may not have them.
    if (digest === undefined) continue;
    summary.count(section.code);
    summary.utf8(section.name);
    summary.raw(digest);
  }
  const total = createHash();
  total.update(summary.finish());
  const hash = String.fromCharCode(...total.digest().subarray(0, hashBytes));
  const sectionNames = sections.map(({ machine, name }) => `${machine}.${name}`);
  return { index, hash, sectionBytes, sectionNames };
}

/** Returns the hash of the section's encoded rows, or undefined if it has none. */
function* hashSection(
  { rule, rows }: CapturedSection,
  writer: ByteWriter,
  createHash: Hashing['createHash'],
): Generator<void, Uint8Array | undefined> {
  let hash: ReturnType<typeof createHash> | undefined;
  const flush = (): void => {
    hash ??= createHash();
    hash.update(writer.finish());
    writer.clear();
  };
  let rowCount = 0;
  try {
    for (const row of rows) {
      rule.row.write(writer, rule.toCompared === undefined ? row : rule.toCompared(row));
      rowCount += 1;
      if (rowCount < stepMaxRows && writer.length < stepMaxBytes) continue;
      flush();
      rowCount = 0;
      yield;
    }
  } catch {
    // A damaged row may be impossible to encode. That must yield a different hash, not a crash.
    writer.utf8('unencodable');
  }
  if (writer.length > 0) flush();
  return hash?.digest();
}
