import { ByteWriter } from '../../../src/common/codec/byte-writer.ts';
import type { ReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import {
  type CapturedSection,
  captureSections,
} from '../../../src/machines/runtime/snapshot-records.ts';
import { generateValue } from '../../common/codec/random-reader.ts';
import { restoreState } from '../../machines/runtime/log-harness.ts';

const attemptsMax = 5000;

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

/** Returns a copy of the state that differs in one section, by a random row that it accepts. */
export function plantDifference(state: ReplicatedState, sectionName: string): ReplicatedState {
  const sections = captureSections(state);
  const offset = sections.findIndex(section => toSectionName(section) === sectionName);
  const [section, records] = [sections[offset] as CapturedSection, sections.map(encodeRecord)];
  const { appliedIndex, level } = state;
  for (let seed = 1; seed <= attemptsMax; seed += 1) {
    try {
      const rows = [generateValue(section.rule.row, seed)];
      const damaged = records.with(offset, encodeRecord({ ...section, rows }));
      const copy = { ...restoreState(damaged, state), appliedIndex, level };
      const differs = captureSections(copy).map(
        (other, i) => !records[i]?.equals(encodeRecord(other)),
      );
      if (differs[offset]) return copy;
    } catch {
      // The row is not a valid section on its own.
    }
  }
  throw new Error(`no random row changes the section ${sectionName}`);
}
