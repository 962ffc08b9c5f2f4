import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { getState } from '../../machines/contract/draft.ts';
import { currentHistory, findHistoryEnd } from '../../machines/journal/histories.ts';
import { journalSlot } from '../../machines/journal/state.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Result } from '../../machines/runtime/result.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import type { Generation } from './generation.ts';
import { type CopiedEntry, decodeEntries, type EntryData, isSameEntry } from './journal-model.ts';

/** Checks that each cluster issues only numbers above those of all earlier clusters. */
export class IssuedNumbers {
  /** By counter, the highest number of each generation. */
  readonly #highest = new Map<string, number[]>();

  record({ number: generation, env }: Generation, counter: string, value: number): void {
    const highest = this.#highest.get(counter) ?? [];
    this.#highest.set(counter, highest);
    highest[generation] = Math.max(highest[generation] ?? 0, value);
    const earlier = highest.slice(0, generation).find(other => other >= value);
    if (earlier !== undefined)
      env.fail(
        `cluster ${generation} issued the ${counter} ${value}, but an earlier one had reached ${earlier}`,
      );
  }
}

/** A client that is told of no restore. It keeps its session and its copy of the journal. */
export class SurvivingClient {
  /** The last generation that acknowledged a write of this client. */
  servedBy = -1;
  readonly #name: string;
  readonly #issued: IssuedNumbers;
  #session: { readonly id: number; readonly generation: Generation } | undefined;
  #sequence = 0;
  #copy: { readonly history: string; readonly entries: readonly CopiedEntry[] } | undefined;

  constructor(name: string, issued: IssuedNumbers) {
    this.#name = name;
    this.#issued = issued;
  }

  write(generation: Generation, { endpoint }: SimulatedServer): void {
    const session = this.#session;
    if (session === undefined) {
      endpoint.openSession(encodeCommand({ type: 'openSession', nonce: '' }), outcome => {
        if (outcome.type !== 'opened') return;
        this.#issued.record(generation, 'session', outcome.session);
        this.#session ??= { id: outcome.session, generation };
      });
      return;
    }
    this.#sequence += 1;
    const sequence = this.#sequence;
    const data = { id: `${this.#name} ${sequence}`, generation: generation.number };
    const transaction = {
      compare: [],
      success: createWrite(this.#name, data),
      failure: [],
    };
    const items = [{ sequence, idempotency: undefined, transaction }];
    const payload = encodeCommand({ type: 'transact', session: session.id, ackedBelow: 0, items });
    endpoint.submit({ session: session.id, sequence }, payload, outcome => {
      if (outcome.type !== 'acknowledged') return;
      const { result } = outcome.ack;
      if (session.generation === generation) this.#recordNumbers(generation, result, data);
      else if (result.type !== 'sessionExpired')
        generation.env.fail(`${this.#name} wrote in session ${session.id} of another cluster`);
      else if (this.#session === session) this.#session = undefined;
    });
  }

  /** Reads the whole journal, which must agree with the copy exactly as far as its history says. */
  read({ env }: Generation, { endpoint, process }: SimulatedServer): void {
    if (process === undefined) return;
    const journal = getState(process.host.applyLoop.state.states, journalSlot);
    const history = currentHistory(journal);
    endpoint.readJournal({ from: 1, limit: journal.lastSeq, isDescending: false }, page => {
      const entries = decodeEntries(page.entries);
      const copy = this.#copy ?? { history, entries };
      this.#copy = { history, entries };
      const end = findHistoryEnd(journal, copy.history);
      if (end === undefined) return env.coverage.increment('reader of an unknown history');
      if (copy.history !== history)
        env.coverage.increment(
          `reader ${(copy.entries.at(-1)?.seq ?? 0) > end ? 'past' : 'within'} the shared history`,
        );
      for (const [offset, entry] of copy.entries.slice(0, entries.length).entries()) {
        assertInvariant(
          isSameEntry(entry, entries[offset]) === entry.seq <= end,
          `history ${copy.history} ends at ${end}, but its entry ${entry.seq} says otherwise`,
        );
      }
    });
  }

  #recordNumbers(generation: Generation, result: Result, data: EntryData): void {
    if (result.type !== 'done') return;
    this.servedBy = generation.number;
    for (const answer of result.answers) {
      if (answer.op === 'keys.add') this.#issued.record(generation, 'revision', answer.revision);
      if (answer.op === 'leases.grant') this.#issued.record(generation, 'lease', answer.lease);
      if (answer.op !== 'journal.appendToStream') continue;
      this.#issued.record(generation, 'journal number', answer.first);
      generation.journal.acknowledged.push({ seq: answer.first, data });
    }
  }
}

const createWrite = (stream: string, data: EntryData): Operation[] => [
  {
    op: 'keys.add',
    key: encodeUtf8('count'),
    by: 1,
  },
  { op: 'leases.grant', ttlMs: 60_000 },
  {
    op: 'journal.appendToStream',
    batchId: data.id,
    count: 1,
    data: Buffer.from(JSON.stringify([data])),
    stream,
    after: undefined,
    history: undefined,
  },
];
