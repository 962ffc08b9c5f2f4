import type { CallEffect } from '../../machines/contract/call-effects.ts';
import type { ActiveMachine, CustomState, MachineRecord } from '../../machines/custom/state.ts';

/** A log entry with effects that is not applied yet. */
type EntryInFlight = {
  readonly index: number;
  transactionCount: number;
  patchBytes: number;
  /** The stamps that the machines will have after the entry, if the leader has guessed right. */
  readonly stamps: Map<string, number>;
};

const inFlightMax = 10_000;
/** Other writes wait for the effects in the log, and a patch of this size has thousands of changes. */
const inFlightPatchMaxBytes = 128 * 1024;

/** Returns the stamp for a change of `record`, given the highest one that this server has issued. */
export const nextStamp = (
  lastStamp: number,
  record: Pick<MachineRecord, 'stamp'> | undefined,
): number => Math.max(lastStamp, record?.stamp ?? 0) + 1;

/**
 * The state that the machines will have once the effects in flight are applied. Running commands on
 * it lets them pipeline. A wrong guess, as when a transaction aborts, makes the later effects stale.
 * It cannot cause a wrong result, because apply checks each effect's stamp.
 */
export class SpeculativeState {
  readonly #getApplied: () => CustomState;
  readonly #heads = new Map<string, ActiveMachine>();
  readonly #entries: EntryInFlight[] = [];
  #inFlightCount = 0;
  #inFlightPatchBytes = 0;
  /** The limit on transactions in flight. Wrong guesses lower it, which bounds the wasted work. */
  #window = inFlightMax;
  #isWrong = false;
  #lastStamp = 0;

  constructor(getApplied: () => CustomState) {
    this.#getApplied = getApplied;
  }

  isInFlight(machine: string): boolean {
    return this.#entries.some(({ stamps }) => stamps.has(machine));
  }

  /** How many more transactions may run. After a wrong guess, all in flight must be applied first. */
  get room(): number {
    const isFull = this.#isWrong || this.#inFlightPatchBytes >= inFlightPatchMaxBytes;
    return isFull ? 0 : Math.max(0, this.#window - this.#inFlightCount);
  }

  getRecord(machine: string): MachineRecord | undefined {
    return this.#heads.get(machine) ?? this.#getApplied().records.get(machine);
  }

  /** Stamps are unique only if the leader has applied all entries of earlier terms. */
  createStamp(record: Pick<MachineRecord, 'stamp'> | undefined): number {
    this.#lastStamp = nextStamp(this.#lastStamp, record);
    return this.#lastStamp;
  }

  get lastStamp(): number {
    return this.#lastStamp;
  }

  /** Records the stamps that a task has issued, whether or not its effects will be proposed. */
  noteStamps(effects: readonly CallEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'done') this.#lastStamp = Math.max(this.#lastStamp, effect.toStamp);
    }
  }

  /** Makes later commands see these machines. */
  advance(machines: ReadonlyMap<string, ActiveMachine>): void {
    for (const [name, record] of machines) this.#heads.set(name, record);
  }

  /** Records that a transaction in the entry at `index` will leave the machines in this state. */
  expect(index: number, machines: ReadonlyMap<string, ActiveMachine>, patchBytes = 0): void {
    let entry = this.#entries.at(-1);
    if (entry?.index !== index) {
      entry = { index, transactionCount: 0, patchBytes: 0, stamps: new Map() };
      this.#entries.push(entry);
    }
    entry.transactionCount += 1;
    entry.patchBytes += patchBytes;
    this.#inFlightCount += 1;
    this.#inFlightPatchBytes += patchBytes;
    for (const [name, { stamp }] of machines) entry.stamps.set(name, stamp);
  }

  /** Call it if the entries from `index` on were not appended. */
  cancelFrom(index: number): void {
    while ((this.#entries.at(-1)?.index ?? -1) >= index) {
      this.#forget(this.#entries.pop() as EntryInFlight);
    }
    this.#isWrong = true;
    this.#resetIfEmpty();
  }

  onApplied(index: number): void {
    const [entry] = this.#entries;
    if (entry === undefined || entry.index > index) return;
    const { records } = this.#getApplied();
    const isRight = [...entry.stamps].every(([name, stamp]) => records.get(name)?.stamp === stamp);
    if (!this.#isWrong) {
      this.#isWrong = !isRight;
      this.#window = isRight
        ? Math.min(inFlightMax, this.#window + entry.transactionCount)
        : Math.ceil(this.#inFlightCount / 2);
    }
    this.#entries.shift();
    // Other entries, such as a migration, change the applied record too.
    for (const name of entry.stamps.keys()) if (!this.isInFlight(name)) this.#heads.delete(name);
    this.#forget(entry);
    this.#resetIfEmpty();
  }

  #forget({ transactionCount, patchBytes }: EntryInFlight): void {
    this.#inFlightCount -= transactionCount;
    this.#inFlightPatchBytes -= patchBytes;
  }

  #resetIfEmpty(): void {
    if (this.#entries.length > 0) return;
    this.#heads.clear();
    this.#isWrong = false;
  }
}
