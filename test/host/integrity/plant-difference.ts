import { ByteWriter } from '../../../src/common/codec/byte-writer.ts';
import {
  type CapturedSection,
  captureSections,
} from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { generateValue } from '../../common/codec/random-reader.ts';
import { putKey } from '../../fixtures/commands.ts';
import { restoreState } from '../../machines/runtime/log-harness.ts';
import { createLog, idempotencyKey } from '../../machines/runtime/state-fixtures.ts';

const attemptsMax = 1000;

export const toSectionName = ({ machine, name }: CapturedSection): string => `${machine}.${name}`;

/** Encodes a whole section as one snapshot record. */
function encodeRecord({ code, name, rule, rows }: CapturedSection): Buffer {
  const [writer, allRows] = [new ByteWriter(), [...rows]];
  writer.count(code);
  writer.utf8(name);
  writer.count(allRows.length);
  for (const row of allRows) rule.row.write(writer, row);
  return writer.take();
}

/** Yields alternative rows for a section: those of a sample state, then random ones. */
function* listCandidates(section: CapturedSection): Generator<Iterable<unknown>> {
  // Random bytes almost never form a valid page of the idempotency table.
  const sample = createLog();
  sample.transact({ success: [putKey('planted', 'x')] }, idempotencyKey('planted'));
  const isSame = (other: CapturedSection): boolean =>
    toSectionName(other) === toSectionName(section);
  const sampleRows = [...(captureSections(sample.state).find(isSame)?.rows ?? [])];
  if (sampleRows.length > 0) yield sampleRows;
  for (let seed = 1; seed <= attemptsMax; seed += 1) yield [generateValue(section.rule.row, seed)];
}

/** Returns a copy of the state in which one section has other rows. */
export function plantDifference(state: ReplicatedState, sectionName: string): ReplicatedState {
  const sections = captureSections(state);
  const offset = sections.findIndex(section => toSectionName(section) === sectionName);
  const [section, records] = [sections[offset] as CapturedSection, sections.map(encodeRecord)];
  const { appliedIndex, level } = state;
  for (const rows of listCandidates(section)) {
    try {
      const damaged = records.with(offset, encodeRecord({ ...section, rows }));
      const copy = { ...restoreState(damaged, state), appliedIndex, level };
      const planted = encodeRecord(captureSections(copy)[offset] as CapturedSection);
      if (!records[offset]?.equals(planted)) return copy;
    } catch {
      // The rows are not a valid section on their own.
    }
  }
  throw new Error(`no candidate changes the section ${sectionName}; extend the sample state`);
}
