import * as fc from 'fast-check';
import { IdempotencyTable } from '../../../src/machines/contract/idempotency-table.ts';
import { runProperty } from '../../fixtures/run-property.ts';

type ExpectedRecord = {
  readonly fingerprint: string;
  readonly term: number;
  readonly index: number;
  readonly atMs: number;
  readonly answer: string;
};

/** Lists the differences between a table and its expected records. */
function differences(
  table: IdempotencyTable,
  expected: ReadonlyMap<string, ExpectedRecord>,
): string[] {
  const mismatches: string[] = [];
  if (table.size !== expected.size)
    mismatches.push(`found ${table.size} keys, expected ${expected.size}`);
  const [oldest] = expected.values();
  if (table.oldestAtMs !== oldest?.atMs)
    mismatches.push(`unexpected time of the oldest record: ${table.oldestAtMs}`);
  for (const [key, { fingerprint, ...record }] of expected) {
    const { encodedResult, ...found } = table.find(key, fingerprint) ?? {};
    const text = JSON.stringify({ ...found, answer: Buffer.from(encodedResult ?? []).toString() });
    const { answer: expectedResult, ...position } = record;
    const expectedText = JSON.stringify({ ...position, isSame: true, answer: expectedResult });
    if (text !== expectedText) mismatches.push(`${key}: got ${text}, expected ${expectedText}`);
    if (table.find(key, `${fingerprint}!`)?.isSame !== false)
      mismatches.push(`${key}: a different fingerprint matched`);
  }
  return mismatches;
}

const step = fc.record({
  isDrop: fc.boolean(),
  isCapture: fc.constantFrom(false, false, false, true),
  count: fc.integer({ min: 1, max: 200 }),
  resultBytes: fc.constantFrom(0, 10, 10, 40, 5000),
  isNewTerm: fc.boolean(),
  passedMs: fc.constantFrom(0, 7, 2 ** 33),
  skipped: fc.constantFrom(0, 1, 2 ** 34),
});

type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

/** An idempotency table paired with a Map of its expected contents. */
class TableWithModel {
  #table = new IdempotencyTable();
  readonly #expectedRecords = new Map<string, ExpectedRecord>();
  #added = 0;
  #at = { term: 1, index: 0, atMs: 1000 };

  run({ isDrop, count, resultBytes, isNewTerm, passedMs, skipped }: Step): void {
    const { term, index, atMs } = this.#at;
    const isLater = isNewTerm ? 1 : 0;
    this.#at = { term: term + isLater, index: index + skipped, atMs: atMs + passedMs };
    for (let n = 0; n < count; n += 1) {
      if (isDrop) this.#drop();
      else this.#add(resultBytes);
    }
  }

  /**
   * Restores the table from a snapshot. A record added after the snapshot started must not be
   * included.
   */
  roundTripSnapshot(): void {
    const pages = this.#table.capture();
    this.#table.add('later', 'use', { ...this.#at, encodedResult: Buffer.from('later') });
    this.#table = new IdempotencyTable();
    for (const page of pages) this.#table.restore(structuredClone(page));
  }

  differences(): string[] {
    return differences(this.#table, this.#expectedRecords);
  }

  #add(resultBytes: number): void {
    this.#added += 1;
    const number = this.#added;
    this.#at = { ...this.#at, index: this.#at.index + 1 };
    const answer = String(number).padEnd(resultBytes, '.');
    const record = { ...this.#at, encodedResult: Buffer.from(answer) };
    this.#table.add(`key ${number}`, `use ${number}`, record);
    this.#expectedRecords.set(`key ${number}`, {
      fingerprint: `use ${number}`,
      ...this.#at,
      answer,
    });
  }

  #drop(): void {
    this.#table.dropOldest();
    const [key] = this.#expectedRecords.keys();
    if (key !== undefined) this.#expectedRecords.delete(key);
  }
}

/** Returns the first mismatch between the table and its model, if any. */
export async function checkIdempotencyTable(runs: number): Promise<string | undefined> {
  let failure: string | undefined;
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), steps => {
    const pair = new TableWithModel();
    for (const action of steps) {
      pair.run(action);
      if (action.isCapture) pair.roundTripSnapshot();
    }
    const [difference] = pair.differences();
    failure = difference ?? failure;
    return difference === undefined;
  });
  const report = await runProperty(property, runs);
  return failure ?? report;
}
