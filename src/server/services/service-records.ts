import type { EventLog } from '../../logging/event-log.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import { RequestTimes } from '../core/request-times.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { DecisionFile, decisionPath } from './decision-file.ts';
import { decisionsSince, serviceEvents } from './service-events.ts';

/** Reports service activity as log events, in the decision file and as request timings. */
export class ServiceRecords {
  /** Undefined if request timing is disabled. */
  readonly times: RequestTimes | undefined;
  readonly #state: ReplicatedState;
  readonly #eventLog: EventLog;
  /** Last log index at startup. Events of replayed entries are not logged again. */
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

  /** Reports the changes made by the entry at `index`. */
  applied(index: number): void {
    const before = this.#known;
    const now = this.#follow();
    this.times?.applied(index, decisionsSince(before, now), this.#loadAgeMs(now));
    if (now === before || index <= this.#toldIndex) return;
    for (const event of serviceEvents(before, now)) this.#eventLog.tell(event);
  }

  /** Adopts the state of an installed snapshot without logging events for it. */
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

  /** Returns the mean age of the nodes' load reports, in log time. */
  #loadAgeMs({ nodes }: ServicesState): number | undefined {
    if (this.times === undefined) return undefined;
    const { nowMs } = this.#state.clock;
    const ages = Array.from(nodes.entries(), ([, { renewedAtMs }]) => nowMs - renewedAtMs);
    return ages.length === 0 ? undefined : ages.reduce((sum, age) => sum + age, 0) / ages.length;
  }
}
