import { encode } from '../../common/codec/codec.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { type Command, type CommandItem, decodeCommand } from '../../machines/runtime/command.ts';
import { bytesPerUse } from '../../machines/runtime/idempotency-table.ts';
import { advanced, type LogClock, stoppedClock } from '../../machines/runtime/log-clock.ts';
import { stateLimits } from '../../machines/runtime/replicated-state.ts';
import { type Result, transactionResultShape } from '../../machines/runtime/result.ts';
import type { Transaction, TransactionResult } from '../../machines/runtime/transaction.ts';
import { canonical } from './canonical.ts';
import type { ModelDraft, ModelStates } from './model-draft.ts';
import { draftAt, emptyStates, passed, resultOf } from './model-transaction.ts';
import { models } from './models.ts';

/** The expected result of one request in a log entry. */
export type ModelItem = {
  readonly session: number;
  readonly sequence: number;
  readonly result: Result;
  readonly hadEffect: boolean;
};

/** A successful transaction, with the states before and after it. */
export type ModelStep = {
  readonly isOfLeader: boolean;
  readonly before: ModelDraft;
  readonly after: ModelDraft;
};

export type ModelEntry = {
  readonly applied: readonly ModelItem[];
  readonly steps: readonly ModelStep[];
};

type ModelSession = { floor: number; readonly answers: Map<number, Result> };
type ModelUse = {
  readonly fingerprint: string;
  readonly result: TransactionResult;
  readonly term: number;
  readonly index: number;
};

const nothing: ModelEntry = { applied: [], steps: [] };

/**
 * Applies log entries to the reference models to compute the expected results. Sessions and
 * idempotency keys never expire here, because every run is shorter than their retention periods.
 */
export class ModelLog {
  #now: ModelStates = emptyStates();
  #clock: LogClock = stoppedClock;
  level = 1;
  readonly #history: (ModelStates & Pick<LogClock, 'nowMs' | 'wallMs'>)[] = [
    { ...this.#now, ...stoppedClock },
  ];
  readonly #sessions = new Map<number, ModelSession>();
  readonly #uses = new Map<string, ModelUse>();
  #usesBytes = 0;
  #usesMaxBytes = stateLimits.idempotency.maxBytes;

  /** Applies an entry. Must be called in log order. */
  apply(entry: Entry): ModelEntry {
    const done = entry.kind === 'noop' ? nothing : this.#command(entry);
    this.#history[entry.index] = { ...this.#now, ...this.#clock };
    return done;
  }

  /** Returns the state after the entry at `index`, which defaults to the last entry. */
  at(index = this.#history.length - 1): ModelDraft | undefined {
    const then = this.#history[index];
    return then && draftAt({ term: 0, index, nowMs: then.nowMs, wallMs: then.wallMs }, then);
  }

  #draftAt({ term, index }: Entry): ModelDraft {
    const { nowMs, wallMs } = this.#clock;
    return draftAt({ term, index, nowMs, wallMs }, this.#now);
  }

  #command(entry: Entry): ModelEntry {
    const command = decodeCommand(entry.payload);
    this.#clock = advanced(this.#clock, entry);
    const due = this.#passTime(entry);
    const { applied, steps } = this.#run(entry, command);
    return { applied, steps: [...due, ...steps] };
  }

  /**
   * Runs due timers before the entry's command. No run reaches the real limit on timers per entry.
   */
  #passTime(entry: Entry): readonly ModelStep[] {
    const before = this.#draftAt(entry);
    const after = this.#draftAt(entry);
    for (const model of models) model.due(after);
    if (after.states === before.states) return [];
    this.#now = { states: after.states, token: after.token };
    return [{ isOfLeader: false, before, after }];
  }

  #run(entry: Entry, command: Command): ModelEntry {
    switch (command.type) {
      case 'openSession':
        this.#sessions.set(entry.index, { floor: 0, answers: new Map() });
        return nothing;
      case 'raiseLevel':
        this.level = Math.max(this.level, command.level);
        return nothing;
      case 'setQuota':
        throw new Error('the reference models do not estimate memory');
      case 'tick': {
        this.#usesMaxBytes = command.idempotencyMaxBytes ?? this.#usesMaxBytes;
        const transaction = { compare: [], success: command.operations, failure: [] };
        const { steps } = this.#transact(entry, transaction, true);
        return { applied: [], steps };
      }
      case 'transact': {
        const { session, ackedBelow, items } = command;
        const steps: ModelStep[] = [];
        const applied = items.map(item => {
          const { step, ...rest } = this.#item(entry, session, item);
          if (step !== undefined) steps.push(step);
          return { session, sequence: item.sequence, ...rest };
        });
        const known = this.#sessions.get(session);
        if (known !== undefined) known.floor = Math.max(known.floor, ackedBelow);
        return { applied, steps };
      }
    }
  }

  #item(
    entry: Entry,
    session: number,
    item: CommandItem,
  ): { readonly result: Result; readonly hadEffect: boolean; readonly step?: ModelStep } {
    const known = this.#sessions.get(session);
    if (known === undefined || item.sequence < known.floor) {
      return { result: { type: 'sessionExpired' }, hadEffect: false };
    }
    const earlier = known.answers.get(item.sequence);
    if (earlier !== undefined) return { result: earlier, hadEffect: false };
    const repeated = this.#repeated(item);
    if (repeated !== undefined) {
      known.answers.set(item.sequence, repeated);
      return { result: repeated, hadEffect: false };
    }
    const { result: done, steps } = this.#transact(entry, item.transaction, false);
    const [step] = steps;
    const result = step === undefined ? done : this.#remembered(entry, item, done);
    known.answers.set(item.sequence, result);
    return { result, hadEffect: step !== undefined, ...(step && { step }) };
  }

  #repeated({ idempotency }: CommandItem): Result | undefined {
    if (idempotency === undefined) return undefined;
    const use = this.#uses.get(idempotency.key);
    if (use === undefined) {
      const neededBytes = this.#usesBytes + bytesPerUse;
      return neededBytes > this.#usesMaxBytes ? { type: 'idempotencyFull' } : undefined;
    }
    const { fingerprint, ...where } = use;
    if (fingerprint !== idempotency.fingerprint) return { type: 'keyReused' };
    return { type: 'remembered', ...where, isReplay: true, windowMs };
  }

  #remembered(
    { term, index }: Entry,
    { idempotency }: CommandItem,
    result: TransactionResult,
  ): Result {
    if (idempotency === undefined) return result;
    const { key, fingerprint } = idempotency;
    this.#uses.set(key, { fingerprint, result, term, index });
    this.#usesBytes += bytesPerUse + encode(transactionResultShape, result).length;
    return { type: 'remembered', result, term, index, isReplay: false, windowMs };
  }

  /** Runs a transaction atomically. An aborted transaction produces no step. */
  #transact(
    entry: Entry,
    transaction: Transaction,
    isOfLeader: boolean,
  ): { readonly result: TransactionResult; readonly steps: readonly ModelStep[] } {
    const before = this.#draftAt(entry);
    const after = this.#draftAt(entry);
    const result = resultOf(after, transaction);
    if (result.type === 'aborted') return { result, steps: [] };
    this.#now = passed(after);
    // Return the draft, because committing clears the list of appended journal batches.
    return { result, steps: [{ isOfLeader, before, after }] };
  }
}

const { lifetimeMs: windowMs } = stateLimits.idempotency;

export const itemsText = (items: readonly ModelItem[]): string =>
  canonical(
    items.map(({ session, sequence, result, hadEffect }) => ({
      session,
      sequence,
      result,
      hadEffect,
    })),
  );
