import { AbortScope, sleep } from '../../common/platform/abort.ts';
import { system, wait } from '../../common/platform/system.ts';
import type { ConsumerHandler } from '../../sdk/client/consumers/consumer-options.ts';
import type { LogEntry } from '../../sdk/client/journal/journal-entries.ts';
import type { Environment } from '../cluster/environment.ts';
import { assertInvariant } from '../core/failure.ts';
import type { ModelJournalEntry } from '../models/journal-data.ts';
import { getJournalData } from '../models/journal-model.ts';
import { streamPrefix } from './appends.ts';
import { type Application, getOutcome } from './application.ts';
import { ReadModel } from './read-model.ts';
import { findCutOff, rebuild } from './rebuilds.ts';

const name = 'sdk';
/** The stream in which `commit` records each batch. */
const receiptStream = 'receipts';

const isConsumed = ({ stream }: ModelJournalEntry): boolean =>
  stream?.startsWith(streamPrefix) === true;

/**
 * Runs one consumer in several processes that stop and start. Checks that it skips no entry, that its
 * batches end between appends, and that the effects of `commit` happen once. In one seed of four, the
 * application stores the position.
 */
export class ConsumerWorkload {
  readonly #env: Environment;
  /** The entries that a handler has processed, or that an operator has skipped after a trim. */
  readonly #handled = new Set<number>();
  readonly #model: ReadModel | undefined;

  constructor(env: Environment) {
    this.#env = env;
    this.#model = env.options.seed % 4 === 3 ? new ReadModel(env) : undefined;
  }

  /** The number of entries that the consumer has yet to process. */
  get backlog(): number {
    const position = this.#position;
    const { journal } = this.#env.checker.stateChecker;
    return journal.filter(entry => isConsumed(entry) && entry.seq >= position).length;
  }

  /** The same as an empty backlog, but quick enough to be checked after every event. */
  get hasCaughtUp(): boolean {
    const newest = this.#env.checker.stateChecker.journal.findLast(isConsumed);
    return (newest?.seq ?? 0) < this.#position;
  }

  /** The consumer runs until `signal` aborts, and without interruptions once the workloads stop. */
  async run(application: Application, signal: AbortSignal): Promise<void> {
    const { client, random, stopping } = application;
    const { electionTimeoutMs } = this.#env.options.timings;
    const model = this.#model;
    while (!signal.aborted) {
      const stop = new AbortScope(signal);
      const deploy = (): unknown => stopping.aborted || stop.abort();
      system.setTimeout(deploy, random.between(1, 12) * electionTimeoutMs);
      const handler = model?.createHandler(application) ?? this.#createHandler(application, deploy);
      const limit = random.pick([3, 100] as const);
      const lowest = model?.lowestPosition ?? this.#position;
      await client.log
        .consume(
          name,
          (entries, context) => {
            this.#checkBatch(entries, limit);
            return handler(entries, context);
          },
          {
            prefix: streamPrefix,
            from: 1,
            loadPosition: model && (() => model.database),
            limit,
            ttlMs: 3 * electionTimeoutMs,
            onError: () => undefined,
            signal: stop.signal,
          },
        )
        .catch(error => this.#recover(application, error, lowest));
      stop.detach();
      if (!stopping.aborted && random.chance(0.3)) await rebuild(application);
      await sleep(random.next() * electionTimeoutMs, signal);
    }
  }

  check(): void {
    const position = this.#position;
    const { journal } = this.#env.checker.stateChecker;
    const handled = new Set(this.#model?.database.seqs ?? this.#handled);
    const skipped = journal
      .filter(isConsumed)
      .map(({ seq }) => seq)
      .filter(seq => seq < position && !handled.has(seq));
    assertInvariant(skipped.length === 0, `the consumer skipped the entries ${skipped}`);
    const receipts = journal
      .filter(({ stream }) => stream === receiptStream)
      .flatMap(({ text }): number[] => JSON.parse(text).seqs);
    assertInvariant(
      receipts.every((seq, index) => seq > (receipts[index - 1] ?? 0)),
      `the consumer committed entries twice or out of order: ${receipts}`,
    );
  }

  get #position(): number {
    if (this.#model) return this.#model.database.next;
    const { consumers } = getJournalData(this.#env.checker.stateChecker.latest);
    return consumers.find(consumer => consumer.name === name)?.next ?? 1;
  }

  /** A batch may end within a call of `log.append` only if that exceeds the limit, or is already split. */
  #checkBatch(entries: readonly LogEntry[], limit: number): void {
    const text = JSON.stringify(entries.at(-1)?.data);
    const call = this.#env.checker.stateChecker.journal.filter(entry => entry.text === text);
    const seqs = entries.map(({ seq }) => seq);
    if (seqs.at(-1) === call.at(-1)?.seq) return;
    const isSplit = call.slice(1).some(({ seq }) => seq === seqs[0]);
    // The consumer would catch a thrown error, and retry.
    if (call.length <= limit && !isSplit)
      this.#env.fail(`the consumer's batch [${seqs}] ends within the append ${text}`);
    this.#env.coverage.increment('long append split');
  }

  #createHandler({ random, stopping }: Application, deploy: () => void): ConsumerHandler {
    const { coverage, options } = this.#env;
    const workUnreliably = async (): Promise<void> => {
      await wait(random.delay(options.timings.electionTimeoutMs / 2));
      if (random.chance(0.03)) throw new Error('the handler failed');
    };
    return async (entries, { commit, signal }) => {
      const seqs = entries.map(({ seq }) => seq);
      if (random.chance(0.2)) system.setTimeout(deploy, 1);
      for (const seq of seqs) {
        if (signal.aborted) return coverage.increment('consumer stopped within a batch');
        if (!stopping.aborted) await workUnreliably();
        this.#handled.add(seq);
        coverage.increment('entry consumed');
      }
      if (random.chance(0.5))
        await commit({ success: [{ op: 'append', stream: receiptStream, entries: [{ seqs }] }] });
    };
  }

  /** Moves an overtaken consumer, as an operator would. Its run has read nothing before `lowest`. */
  async #recover({ client }: Application, error: unknown, lowest: number): Promise<void> {
    getOutcome(error);
    if (Object(error).code !== 'forgotten') return;
    const from = this.#position;
    const next = findCutOff(this.#env);
    assertInvariant(next > lowest, `the consumer has stopped, but no removal passes ${lowest}`);
    if (next <= from) return;
    this.#env.coverage.increment('consumer overtaken');
    if (this.#model) return this.#model.skipTo(next);
    for (let seq = from; seq < next; seq += 1) this.#handled.add(seq);
    await client
      .transaction({ success: [{ op: 'moveConsumer', name, from, next }] })
      .catch(getOutcome);
  }
}
