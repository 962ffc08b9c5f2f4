import { join } from 'node:path';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { LoadSampler } from '../../common/platform/system-load.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { Decision } from '../../machines/services/state.ts';
import { CsvFile } from './csv-file.ts';

const sampleEveryMs = 1000;
/** Maximum number of unfinished requests that are tracked. The oldest are dropped. */
const waitingMax = 10_000;

/** Timestamps of a log entry on this server, from `performance.now()`. */
type EntryTiming = {
  /** When the entry was appended to the log, before it was persisted. */
  readonly arrivedAtMs: number;
  /** On the leader, the time from receiving the request to appending it. */
  readonly elaborationMs: number | undefined;
  persistedAtMs: number | undefined;
  committedAtMs: number | undefined;
};

type Phase =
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
  readonly #server: string;
  readonly #phases: CsvFile;
  readonly #resources: CsvFile;
  readonly #sampler = new LoadSampler(undefined);
  readonly #timer: NodeJS.Timeout;
  /** Keyed by log index. */
  readonly #timings = new Map<number, EntryTiming>();
  #applyingSinceMs = 0;
  #voteMs: number | undefined;
  /**
   * Deployment requests whose placement decisions are not in the decision file yet, each with the
   * number of its last decision.
   */
  #unwritten: { readonly request: number; readonly decided: number }[] = [];
  /** Requests that the local agent has not received yet, by instance ID. */
  readonly #unsent = new Map<string, { readonly request: number; readonly sinceMs: number }>();

  constructor(root: string, server: string) {
    this.#server = server;
    const path = (directory: string): string => join(root, directory, `${server}.csv`);
    this.#phases = new CsvFile(path('times'), ['Request', 'Time', 'Phase', 'Microseconds']);
    this.#resources = new CsvFile(path('resources'), ['Times', 'Cpu', 'Mem']);
    this.#timer = setInterval(() => {
      const { cpuMille, memoryMille } = this.#sampler.load;
      this.#resources.add(new Date().toISOString(), cpuMille / 10, memoryMille / 10);
    }, sampleEveryMs);
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#sampler.stop();
    await Promise.all([this.#phases.close(), this.#resources.close()]);
  }

  /** Records that this leader has appended a request that it received at `receivedAtMs`. */
  proposed(index: number, receivedAtMs: number): void {
    this.#arrived(index, performance.now() - receivedAtMs);
  }

  onEvent(event: ClusterEvent): void {
    if (event.type === 'pulled') {
      const { count, last } = event;
      for (let index = last.index - count + 1; index <= last.index; index += 1) {
        this.#arrived(index, undefined);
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
    this.#applyingSinceMs = performance.now();
  }

  /** Writes the timings of an applied entry. `loadAgeMs` is the age of the load reports used. */
  applied(index: number, decisions: readonly Decision[], loadAgeMs: number | undefined): void {
    const nowMs = performance.now();
    const timing = this.#timings.get(index);
    this.#timings.delete(index);
    const last = decisions.at(-1);
    if (last === undefined) return;
    if (timing?.elaborationMs !== undefined) {
      this.#writeRow(index, 'RequestElab', timing.elaborationMs);
      this.#writeRow(index, 'ElectionNetworkMean', loadAgeMs);
      this.#writeRow(index, 'VoteConsNetMean', elapsedMs(timing.arrivedAtMs, timing.committedAtMs));
    }
    this.#writeRow(index, 'VoteElectionMean', this.#voteMs);
    this.#writeRow(
      index,
      'VoteConsElabMean',
      elapsedMs(timing?.arrivedAtMs, timing?.persistedAtMs),
    );
    this.#writeRow(index, 'ChoosingPhase', nowMs - this.#applyingSinceMs);
    this.#unwritten = [
      ...this.#unwritten.slice(1 - waitingMax),
      { request: index, decided: last.number },
    ];
    for (const { instance, to } of decisions) {
      if (to === this.#server)
        setBounded(this.#unsent, instance, { request: index, sinceMs: nowMs });
    }
  }

  /** Records that all decisions up to number `decided` are in the decision file. */
  written(decided: number, durationMs: number): void {
    const isWritten = (pending: { readonly decided: number }): boolean =>
      pending.decided <= decided;
    for (const { request } of this.#unwritten.filter(isWritten)) {
      this.#writeRow(request, 'WriteLog', durationMs);
    }
    this.#unwritten = this.#unwritten.filter(pending => !isWritten(pending));
  }

  /** Records that the local agent has reported its load and received its assignments. */
  onAgentPolled({ duties }: QueryResult<'services.duties'>, receivedAtMs: number): void {
    const nowMs = performance.now();
    this.#voteMs = nowMs - receivedAtMs;
    for (const { instance, run } of duties) {
      const waiting = this.#unsent.get(instance.id);
      if (run === undefined || waiting === undefined) continue;
      this.#unsent.delete(instance.id);
      this.#writeRow(waiting.request, 'TransfertReq', nowMs - waiting.sinceMs);
    }
  }

  #arrived(index: number, processingMs: number | undefined): void {
    const arrivedAtMs = performance.now();
    const timing = {
      arrivedAtMs,
      elaborationMs: processingMs,
      persistedAtMs: undefined,
      committedAtMs: undefined,
    };
    setBounded(this.#timings, index, timing);
  }

  #writeRow(request: number, phase: Phase, ms: number | undefined): void {
    if (ms === undefined) return;
    this.#phases.add(request, new Date().toISOString(), phase, Math.round(1000 * ms));
  }
}

const elapsedMs = (fromMs: number | undefined, toMs: number | undefined): number | undefined =>
  fromMs === undefined || toMs === undefined ? undefined : toMs - fromMs;

function setBounded<Key, Value>(map: Map<Key, Value>, key: Key, value: Value): void {
  const [oldest] = map.keys();
  if (map.size >= waitingMax && oldest !== undefined) map.delete(oldest);
  map.set(key, value);
}
