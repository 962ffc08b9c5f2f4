import { mebibyte } from '../../common/types.ts';
import { findFirstCall } from '../../machines/runtime/apply/machine-calls.ts';
import {
  type CommandItem,
  encodeRequest,
  type TransactCommand,
  transactionsPerEntryMax,
} from '../../machines/runtime/command.ts';

/** A transaction that calls a custom state machine, with its sender. */
export type SessionItem = Pick<TransactCommand, 'session' | 'owner'> & {
  readonly item: CommandItem;
};

type Waiting = SessionItem & { readonly sizeBytes: number };

const waitingMax = 10_000;
const waitingMaxBytes = 64 * mebibyte;
const batchMaxBytes = mebibyte;

const toKey = ({ session, item }: SessionItem): string => `${session} ${item.sequence}`;

const getMachine = (call: SessionItem): string =>
  findFirstCall(call.item.transaction)?.machine ?? '';

/**
 * The transactions whose commands wait to run on the leader. Those that must run again come first,
 * so each one advances in every round. The others keep their order within a machine, and machines
 * take turns. A transaction that its client resends is kept once.
 */
export class CallQueue {
  readonly #repeated = new Map<string, Waiting>();
  /** The machine whose turn is next comes first. */
  readonly #newByMachine = new Map<string, Map<string, Waiting>>();
  #size = 0;
  #sizeBytes = 0;

  get size(): number {
    return this.#size;
  }

  get isFull(): boolean {
    return this.#size >= waitingMax || this.#sizeBytes >= waitingMaxBytes;
  }

  add(call: SessionItem, kind: 'new' | 'repeated'): void {
    const [key, machine] = [toKey(call), getMachine(call)];
    const line = this.#newByMachine.get(machine) ?? new Map<string, Waiting>();
    if (this.#repeated.has(key) || (kind === 'new' && line.has(key))) return;
    this.delete(call);
    const sizeBytes = encodeRequest(call.item).length;
    if (kind === 'new') this.#newByMachine.set(machine, line);
    (kind === 'new' ? line : this.#repeated).set(key, { ...call, sizeBytes });
    this.#size += 1;
    this.#sizeBytes += sizeBytes;
  }

  /** Also ends the turn of the call's machine. */
  delete(call: SessionItem): void {
    const [key, machine] = [toKey(call), getMachine(call)];
    const line = this.#newByMachine.get(machine);
    const waiting = this.#repeated.get(key) ?? line?.get(key);
    if (waiting === undefined) return;
    this.#size -= 1;
    this.#sizeBytes -= waiting.sizeBytes;
    this.#repeated.delete(key);
    if (!line?.delete(key)) return;
    this.#newByMachine.delete(machine);
    if (line.size > 0) this.#newByMachine.set(machine, line);
  }

  /** Lists the first transactions: as many as fit in a log entry, and at least one. */
  peekBatch(): SessionItem[] {
    const batch: SessionItem[] = [];
    let sizeBytes = 0;
    for (const call of this.#iterate()) {
      sizeBytes += call.sizeBytes;
      if (batch.length > 0 && sizeBytes > batchMaxBytes) break;
      if (batch.push(call) === transactionsPerEntryMax) break;
    }
    return batch;
  }

  some(predicate: (call: SessionItem) => boolean): boolean {
    return [...this.#iterate()].some(predicate);
  }

  /** Returns the first waiting call of the machine with the most, and its caller. */
  findBacklog() {
    const [longest] = [...this.#newByMachine.values()].sort((a, b) => b.size - a.size);
    const [first] = longest?.values() ?? [];
    const call = first && findFirstCall(first.item.transaction);
    return call && { call, principal: first.item.principal };
  }

  clear(): void {
    this.#repeated.clear();
    this.#newByMachine.clear();
    [this.#size, this.#sizeBytes] = [0, 0];
  }

  *#iterate(): Generator<Waiting> {
    yield* this.#repeated.values();
    for (const line of this.#newByMachine.values()) yield* line.values();
  }
}
