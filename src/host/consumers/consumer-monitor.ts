import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Consumer } from '../../machines/journal/state.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import { listConsumers } from '../journal/journal-queries.ts';
import {
  getJournalState,
  type JournalSources,
  UnreadableJournalError,
} from '../journal/journal-reader.ts';
import { type Backlog, countFurther, createBacklog, estimateLag, findFirst } from './backlog.ts';
import { isOvertakenHere } from './overtaken-consumers.ts';

const stuckAfterMs = 60_000;
const checkIntervalMs = 10_000;
const namedConsumersMax = 5;

type MonitorOptions = {
  getSources(): JournalSources;
  /** Monotonic, so that a wrong clock makes no consumer stuck. */
  now(): number;
  wallNow(): number;
};

type Observation = {
  backlog: Backlog;
  /** When this server first saw an entry waiting at the consumer's position. */
  waitingSinceMs?: number | undefined;
};

/** Measures the backlogs of consumers, and finds those that have work and do not move. */
export class ConsumerMonitor {
  readonly #options: MonitorOptions;
  /** A move replaces the consumer's record, and so starts a new observation. */
  readonly #observations = new WeakMap<Consumer, Observation>();
  #checkAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  /** Serves `journal.consumerProgress`. It takes the positions now, and reads the entries later. */
  startList(
    query: QueryFields<'journal.consumerProgress'>,
  ): () => Promise<QueryResult<'journal.consumerProgress'>> {
    const sources = this.#options.getSources();
    const { consumers: records, consumerErrors } = getJournalState(sources.state);
    const listed = listConsumers(sources.state, query.name);
    const overtaken = new Set(
      listed.filter(one => isOvertakenHere(sources, one)).map(({ name }) => name),
    );
    return async () => {
      const consumers = [];
      for (const consumer of listed) {
        const record = records.get(consumer.name) ?? consumer;
        const backlog = await this.#observe(record, [findFirst, countFurther]);
        const wallMs = backlog.first?.wallMs;
        consumers.push({
          ...consumer,
          lag: estimateLag(sources, record, backlog),
          overtaken: overtaken.has(consumer.name),
          stuck: this.#isStuck(record),
          ageMs: wallMs && Math.max(0, Math.round(this.#options.wallNow() - wallMs)),
          error: consumerErrors.get(consumer.name)?.error,
        });
      }
      return { consumers };
    };
  }

  /** Reports the result of the earlier checks, and starts another if it is due. */
  listConditions(): ConditionReport[] {
    const sources = this.#options.getSources();
    const consumers = getJournalState(sources.state).consumers.values();
    if (this.#options.now() >= this.#checkAtMs) void this.#check(consumers);
    return [
      ...report(
        'consumerOvertaken',
        'entries were removed before these consumers had processed them',
        consumers.filter(consumer => isOvertakenHere(sources, consumer)),
      ),
      ...report(
        'consumerStuck',
        `these consumers have work, and have not moved for ${stuckAfterMs / 1000} s`,
        consumers.filter(consumer => this.#isStuck(consumer)),
      ),
    ];
  }

  async #check(consumers: readonly Consumer[]): Promise<void> {
    this.#checkAtMs = Number.POSITIVE_INFINITY;
    // The files may close under a check. A list reports an error that persists.
    for (const consumer of consumers)
      await this.#observe(consumer, [findFirst]).catch(() => undefined);
    this.#checkAtMs = this.#options.now() + checkIntervalMs;
  }

  async #observe(consumer: Consumer, steps: readonly (typeof findFirst)[]): Promise<Backlog> {
    const sources = this.#options.getSources();
    const observation = this.#observations.get(consumer) ?? { backlog: createBacklog(consumer) };
    this.#observations.set(consumer, observation);
    let { backlog } = observation;
    try {
      for (const step of steps) backlog = await step(sources, consumer, backlog);
    } catch (error) {
      // A damaged file must not hide the positions. The lag is then an upper bound.
      if (!(error instanceof UnreadableJournalError)) throw error;
    }
    observation.backlog = backlog;
    observation.waitingSinceMs =
      backlog.first && (observation.waitingSinceMs ?? this.#options.now());
    return backlog;
  }

  #isStuck(consumer: Consumer): boolean {
    const sinceMs = this.#observations.get(consumer)?.waitingSinceMs;
    return sinceMs !== undefined && this.#options.now() - sinceMs >= stuckAfterMs;
  }
}

function report(
  code: ConditionReport['code'],
  text: string,
  consumers: readonly Consumer[],
): ConditionReport[] {
  const names = consumers
    .slice(0, namedConsumersMax)
    .map(({ name }) => name)
    .join(', ');
  const moreCount = consumers.length - namedConsumersMax;
  const cause = `${text}: ${names}${moreCount > 0 ? ` and ${moreCount} more` : ''}`;
  return consumers.length === 0 ? [] : [{ code, cause }];
}
