import type { EventLog } from '../../logging/event-log.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import { RequestTimes } from '../core/request-times.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { DecisionFile, decisionPath } from './decision-file.ts';
import { decisionsSince, serviceEvents } from './service-events.ts';

/** What people are told of services: sentences, the file of decisions, and times. */
export class ServiceRecords {
  /** Undefined where nobody wants to know. */
  readonly times: RequestTimes | undefined;
  readonly #state: ReplicatedState;
  readonly #eventLog: EventLog;
  /** What was in our log when we started was told before. */
  readonly #toldIndex: number;
  readonly #file: DecisionFile | undefined;
  #known: ServicesState;

  constructor(
    { settings: { logPath, hasTimes }, dataRoot, nodeId }: ServerOptions,
    state: ReplicatedState,
    toldIndex: number,
    eventLog: EventLog,
  ) {
    this.#state = state;
    this.#eventLog = eventLog;
    this.#toldIndex = toldIndex;
    this.#known = this.#now;
    this.times = hasTimes
      ? new RequestTimes(resolveOutputRoot(dataRoot, nodeId), nodeId)
      : undefined;
    if (logPath === undefined) return;
    const path = decisionPath(logPath, nodeId);
    this.#file = new DecisionFile({
      path,
      server: nodeId,
      state: () => this.#now,
      written: (decided, tookMs) => this.times?.written(decided, tookMs),
      failed: ({ message }) => eventLog.say('warn', `${path} cannot be written: ${message}`),
    });
  }

  get #now(): ServicesState {
    return this.#state.states[servicesSlot.name] as ServicesState;
  }

  /** An entry has been applied. */
  applied(index: number): void {
    const before = this.#known;
    const now = this.#follow();
    this.times?.applied(index, decisionsSince(before, now), this.#loadAgeMs(now));
    if (now === before || index <= this.#toldIndex) return;
    for (const event of serviceEvents(before, now)) this.#eventLog.tell(event);
  }

  /** A snapshot has taken the place of the state: what has happened until then is no news. */
  skipped(): void {
    this.#follow();
  }

  async close(): Promise<void> {
    await this.#file?.close();
    await this.times?.close();
  }

  #follow(): ServicesState {
    const { decided, leaders } = this.#known;
    this.#known = this.#now;
    const isNews = this.#known.decided !== decided || this.#known.leaders !== leaders;
    if (isNews) this.#file?.changed();
    return this.#known;
  }

  /** Since the log has heard of the loads that count now. */
  #loadAgeMs({ nodes }: ServicesState): number | undefined {
    if (this.times === undefined) return undefined;
    const { nowMs } = this.#state.clock;
    const ages = Array.from(nodes.entries(), ([, { renewedAtMs }]) => nowMs - renewedAtMs);
    return ages.length === 0 ? undefined : ages.reduce((sum, age) => sum + age, 0) / ages.length;
  }
}
