import { type CallKey, formatCallExpiry } from '../../common/call-key.ts';
import { encode } from '../../common/codec/codec.ts';
import type { LogClock } from '../../machines/runtime/apply/log-clock.ts';
import { type Result, transactionResultCodec } from '../../machines/runtime/result.ts';
import {
  type CallLimits,
  callRecordBytes,
  stampAheadMaxMs,
} from '../../machines/runtime/retries/call-records.ts';
import type { TransactionResult } from '../../machines/runtime/transaction.ts';
import { assertInvariant } from '../core/failure.ts';

/** Room for a few records, so that simulations evict them. */
export const simulatedCallLimits: CallLimits = {
  maxBytes: 6 * callRecordBytes,
  idleMaxMs: 10 * 60 * 1000,
};

export type ModelCall = CallKey & { readonly fingerprint: string };
type Position = { readonly term: number; readonly index: number };
type CallRecord = ModelCall &
  Position & { readonly atMs: number; result: TransactionResult | undefined };

const smallResultMaxBytes = 512;

const measureResult = ({ result }: CallRecord): number =>
  result === undefined ? 0 : encode(transactionResultCodec, result).length;
const isLarge = (record: CallRecord): boolean => measureResult(record) > smallResultMaxBytes;

/** The reference model of the records of SDK writes, for one anonymous caller and short runs. */
export class CallModel {
  /** Least recently used first. */
  #records: CallRecord[] = [];
  readonly #forgotten: CallRecord[] = [];
  readonly #executed = new Set<string>();

  /** Returns the result of a write that must not run. */
  answer(call: ModelCall, clock: LogClock): Result | undefined {
    const { idleMaxMs } = simulatedCallLimits;
    const floorMs = Math.max(Number.NEGATIVE_INFINITY, ...this.#forgotten.map(r => r.stampMs));
    const refuse = (windowMs: number): Result => ({
      type: 'aborted',
      place: undefined,
      reason: formatCallExpiry({ stampMs: Math.max(clock.wallMs, floorMs + 1000), windowMs }),
    });
    const windowMs = this.#getWindowMs(clock);
    const record = this.#records.find(r => r.slot === call.slot && r.sequence >= call.sequence);
    if (record === undefined) {
      const isOld = call.stampMs <= floorMs || call.stampMs < clock.wallMs - idleMaxMs;
      const isAhead = call.stampMs > Math.max(clock.wallMs, floorMs) + stampAheadMaxMs;
      return isOld || isAhead ? refuse(windowMs) : undefined;
    }
    const { sequence, fingerprint, result, term, index } = record;
    if (sequence === call.sequence && fingerprint !== call.fingerprint)
      return { type: 'keyReused' };
    if (sequence > call.sequence || result === undefined) return refuse(0);
    if (result.type === 'aborted') return result;
    return { type: 'remembered', result, term, index, isReplay: true, windowMs };
  }

  /** Whether the table neither accepts the write, nor has its result, nor has a later write. */
  isUnresolved(call: ModelCall, clock: LogClock): boolean {
    const record = this.#records.find(r => r.slot === call.slot && r.sequence >= call.sequence);
    if (record === undefined) return this.answer(call, clock) !== undefined;
    const isSame = record.sequence === call.sequence && record.fingerprint === call.fingerprint;
    return isSame && record.result === undefined;
  }

  /** Records a write that has run, and returns its result. */
  record(
    call: ModelCall,
    result: TransactionResult,
    { term, index }: Position,
    clock: LogClock,
  ): Result {
    const name = `${call.slot} ${call.sequence} ${call.stampMs}`;
    assertInvariant(!this.#executed.has(name), `the SDK write ${name} ran twice`);
    this.#executed.add(name);
    const previous = this.#records.find(({ slot }) => slot === call.slot);
    const stampMs = Math.max(call.stampMs, previous?.stampMs ?? 0);
    this.#records = this.#records.filter(record => record !== previous);
    this.#records.push({ ...call, stampMs, term, index, atMs: clock.nowMs, result });
    while (this.#bytes > simulatedCallLimits.maxBytes) this.#evictOne();
    if (result.type === 'aborted') return result;
    const windowMs = this.#getWindowMs(clock);
    return { type: 'remembered', result, term, index, isReplay: false, windowMs };
  }

  get #bytes(): number {
    return this.#records.reduce((sum, record) => sum + callRecordBytes + measureResult(record), 0);
  }

  #evictOne(): void {
    const largeRecords = this.#records.filter(isLarge);
    const largeBytes = largeRecords.reduce((sum, record) => sum + measureResult(record), 0);
    const [oldestLarge] = largeRecords;
    if (oldestLarge !== undefined && 2 * largeBytes > this.#bytes) oldestLarge.result = undefined;
    else this.#forgotten.push(...this.#records.splice(0, 1));
  }

  #getWindowMs({ nowMs }: LogClock): number {
    const ages = this.#forgotten.map(({ atMs }) => nowMs - atMs);
    return Math.min(simulatedCallLimits.idleMaxMs, ...ages);
  }
}
