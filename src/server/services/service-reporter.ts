import type { EventLog } from '../../logging/event-log.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';
import { RequestTimes } from '../core/request-times.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { DecisionFile, decisionPath } from './decision-file.ts';
import { decisionsSince, serviceEvents } from './service-events.ts';

/** Reports service activity as log events, in the decision file and as request timings. */
export class ServiceReporter {
  /** Undefined if request timing is disabled. */
  readonly times: RequestTimes | undefined;
  readonly #state: ReplicatedState;
  readonly #eventLog: EventLog;
  /** Last log index at startup. Events of replayed entries are not logged again. */
  readonly #replayEndIndex: number;
  readonly #file: DecisionFile | undefined;
  #lastSeen: ServicesState;

  constructor(
    { settings: { logPath, hasTimes }, dataRoot, nodeId }: ServerOptions,
    state: ReplicatedState,
    replayEndIndex: number,
    eventLog: EventLog,
  ) {
    this.#state = state;
    this.#eventLog = eventLog;
    this.#replayEndIndex = replayEndIndex;
    this.#lastSeen = this.#current;
    this.times = hasTimes
      ? new RequestTimes(resolveOutputRoot(dataRoot, nodeId), nodeId)
      : undefined;
    if (logPath === undefined) return;
    const path = decisionPath(logPath, nodeId);
    this.#file = new DecisionFile({
      path,
      server: nodeId,
      state: () => this.#current,
      written: (decided, durationMs) => this.times?.written(decided, durationMs),
      failed: ({ message }) => eventLog.log('warn', `${path} cannot be written: ${message}`),
    });
  }

  get #current(): ServicesState {
    return this.#state.states[servicesSlot.name] as ServicesState;
  }

  /** Reports the changes made by the entry at `index`. */
  applied(index: number): void {
    const previousState = this.#lastSeen;
    const current = this.#refresh();
    this.times?.applied(index, decisionsSince(previousState, current), this.#loadAgeMs(current));
    if (current === previousState || index <= this.#replayEndIndex) return;
    for (const event of serviceEvents(previousState, current)) this.#eventLog.emit(event);
  }

  /** Adopts the state of an installed snapshot without logging events for it. */
  skipped(): void {
    this.#refresh();
  }

  async close(): Promise<void> {
    await this.#file?.close();
    await this.times?.close();
  }

  #refresh(): ServicesState {
    const { decided, leaders } = this.#lastSeen;
    this.#lastSeen = this.#current;
    const hasChanged = this.#lastSeen.decided !== decided || this.#lastSeen.leaders !== leaders;
    if (hasChanged) this.#file?.changed();
    return this.#lastSeen;
  }

  /** Returns the mean age of the nodes' load reports, measured on the replicated clock. */
  #loadAgeMs({ nodes }: ServicesState): number | undefined {
    if (this.times === undefined) return undefined;
    const { nowMs } = this.#state.clock;
    const ages = Array.from(nodes.entries(), ([, { renewedAtMs }]) => nowMs - renewedAtMs);
    return ages.length === 0 ? undefined : ages.reduce((sum, age) => sum + age, 0) / ages.length;
  }
}
