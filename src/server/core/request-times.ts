import { join } from 'node:path';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { LoadSampler } from '../../common/platform/system-load.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { Decision } from '../../machines/services/state.ts';
import { CsvFile } from './csv-file.ts';

const sampleIntervalMs = 1000;
/** Maximum number of unfinished requests that are tracked. The oldest are dropped. */
const trackedRequestsMax = 10_000;

/** Timestamps of a log entry on this server, from `performance.now()`. */
type EntryTiming = {
  /** When the entry was appended to the log, before it was persisted. */
  readonly arrivedAtMs: number;
  /** On the leader, the time from receiving the request to appending it. */
  readonly elaborationMs: number | undefined;
  persistedAtMs: number | undefined;
  committedAtMs: number | undefined;
};

type RequestPhase =
  | 'RequestElab'
  | 'ElectionNetworkMean'
  | 'VoteElectionMean'
  | 'ChoosingPhase'
  | 'VoteConsNetMean'
  | 'VoteConsElabMean'
  | 'WriteLog'
  | 'TransfertReq';

/**
 * Measures the phases of deployment requests on this server and writes them to CSV files. A request
 * is identified by its log index, which is the same on all servers.
 */
export class RequestTimes {
  readonly #serverName: string;
  readonly #phaseCsv: CsvFile;
  readonly #resourceCsv: CsvFile;
  readonly #loadSampler = new LoadSampler(undefined);
  readonly #timer: NodeJS.Timeout;
  /** Keyed by log index. */
  readonly #timings = new Map<number, EntryTiming>();
  #applyStartedAtMs = 0;
  #agentPollDurationMs: number | undefined;
  /**
   * Deployment requests whose placement decisions are not in the decision file yet, each with the
   * number of its last decision.
   */
  #unwrittenRequests: { readonly request: number; readonly decided: number }[] = [];
  /** Requests that the local agent has not received yet, by instance ID. */
  readonly #unsentAssignments = new Map<
    string,
    { readonly request: number; readonly sinceMs: number }
  >();

  constructor(root: string, server: string) {
    this.#serverName = server;
    const csvPath = (directory: string): string => join(root, directory, `${server}.csv`);
    this.#phaseCsv = new CsvFile(csvPath('times'), ['Request', 'Time', 'Phase', 'Microseconds']);
    this.#resourceCsv = new CsvFile(csvPath('resources'), ['Times', 'Cpu', 'Mem']);
    this.#timer = setInterval(() => {
      const { cpuMille, memoryMille } = this.#loadSampler.load;
      this.#resourceCsv.add(new Date().toISOString(), cpuMille / 10, memoryMille / 10);
    }, sampleIntervalMs);
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#loadSampler.stop();
    await Promise.all([this.#phaseCsv.close(), this.#resourceCsv.close()]);
  }

  /** Records that this leader has appended a request that it received at `receivedAtMs`. */
  proposed(index: number, receivedAtMs: number): void {
    this.#recordArrival(index, performance.now() - receivedAtMs);
  }

  onEvent(event: ClusterEvent): void {
    if (event.type === 'pulled') {
      const { count, last } = event;
      for (let index = last.index - count + 1; index <= last.index; index += 1) {
        this.#recordArrival(index, undefined);
      }
    } else if (event.type === 'committed' && event.isLeader) {
      for (const [index, timing] of this.#timings) {
        if (index <= event.position.index) timing.committedAtMs ??= performance.now();
      }
    }
  }

  persisted(throughIndex: number): void {
    for (const [index, timing] of this.#timings) {
      if (index <= throughIndex) timing.persistedAtMs ??= performance.now();
    }
  }

  applying(): void {
    this.#applyStartedAtMs = performance.now();
  }

  /** Writes the timings of an applied entry. `loadAgeMs` is the age of the load reports used. */
  applied(index: number, decisions: readonly Decision[], loadAgeMs: number | undefined): void {
    const nowMs = performance.now();
    const timing = this.#timings.get(index);
    this.#timings.delete(index);
    const lastDecision = decisions.at(-1);
    if (lastDecision === undefined) return;
    if (timing?.elaborationMs !== undefined) {
      this.#writeRow(index, 'RequestElab', timing.elaborationMs);
      this.#writeRow(index, 'ElectionNetworkMean', loadAgeMs);
      this.#writeRow(index, 'VoteConsNetMean', elapsedMs(timing.arrivedAtMs, timing.committedAtMs));
    }
    this.#writeRow(index, 'VoteElectionMean', this.#agentPollDurationMs);
    this.#writeRow(
      index,
      'VoteConsElabMean',
      elapsedMs(timing?.arrivedAtMs, timing?.persistedAtMs),
    );
    this.#writeRow(index, 'ChoosingPhase', nowMs - this.#applyStartedAtMs);
    this.#unwrittenRequests = [
      ...this.#unwrittenRequests.slice(1 - trackedRequestsMax),
      { request: index, decided: lastDecision.number },
    ];
    for (const { instance, to } of decisions) {
      if (to === this.#serverName)
        setBounded(this.#unsentAssignments, instance, { request: index, sinceMs: nowMs });
    }
  }

  /** Records that all decisions up to number `decided` are in the decision file. */
  written(lastDecisionNumber: number, durationMs: number): void {
    const isWritten = (pending: { readonly decided: number }): boolean =>
      pending.decided <= lastDecisionNumber;
    for (const { request } of this.#unwrittenRequests.filter(isWritten)) {
      this.#writeRow(request, 'WriteLog', durationMs);
    }
    this.#unwrittenRequests = this.#unwrittenRequests.filter(pending => !isWritten(pending));
  }

  /** Records that the local agent has reported its load and received its assignments. */
  onAgentPolled({ duties }: QueryResult<'services.duties'>, receivedAtMs: number): void {
    const nowMs = performance.now();
    this.#agentPollDurationMs = nowMs - receivedAtMs;
    for (const { instance, run } of duties) {
      const unsentAssignment = this.#unsentAssignments.get(instance.id);
      if (run === undefined || unsentAssignment === undefined) continue;
      this.#unsentAssignments.delete(instance.id);
      this.#writeRow(unsentAssignment.request, 'TransfertReq', nowMs - unsentAssignment.sinceMs);
    }
  }

  #recordArrival(index: number, processingMs: number | undefined): void {
    const arrivedAtMs = performance.now();
    const timing = {
      arrivedAtMs,
      elaborationMs: processingMs,
      persistedAtMs: undefined,
      committedAtMs: undefined,
    };
    setBounded(this.#timings, index, timing);
  }

  #writeRow(request: number, phase: RequestPhase, ms: number | undefined): void {
    if (ms === undefined) return;
    this.#phaseCsv.add(request, new Date().toISOString(), phase, Math.round(1000 * ms));
  }
}

const elapsedMs = (fromMs: number | undefined, toMs: number | undefined): number | undefined =>
  fromMs === undefined || toMs === undefined ? undefined : toMs - fromMs;

function setBounded<Key, Value>(map: Map<Key, Value>, key: Key, value: Value): void {
  const [oldest] = map.keys();
  if (map.size >= trackedRequestsMax && oldest !== undefined) map.delete(oldest);
  map.set(key, value);
}
