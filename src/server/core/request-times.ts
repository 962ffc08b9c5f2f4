import { join } from 'node:path';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { LoadSampler } from '../../common/platform/system-load.ts';
import type { QueryAnswer } from '../../machines/runtime/registry.ts';
import type { Decision } from '../../machines/services/state.ts';
import { CsvFile } from './csv-file.ts';

const sampleEveryMs = 1000;
/** Maximum number of unfinished requests that are tracked. The oldest are dropped. */
const waitingMax = 10_000;

/** Timestamps of a log entry on this server, from `performance.now()`. */
type Way = {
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
 * Measures the phases of service requests on this server and writes them to CSV files. A request is
 * identified by its log index, which is the same on all servers.
 */
export class RequestTimes {
  readonly #server: string;
  readonly #phases: CsvFile;
  readonly #resources: CsvFile;
  readonly #sampler = new LoadSampler(undefined);
  readonly #timer: NodeJS.Timeout;
  /** Keyed by log index. */
  readonly #ways = new Map<number, Way>();
  #applyingSinceMs = 0;
  #voteMs: number | undefined;
  /** Requests not yet in the decision file, each with the number of its last decision. */
  #unwritten: { readonly request: number; readonly decided: number }[] = [];
  /** Requests that the local agent has not received yet, by instance ID. */
  readonly #unsent = new Map<string, { readonly request: number; readonly sinceMs: number }>();

  constructor(root: string, server: string) {
    this.#server = server;
    const path = (folder: string): string => join(root, folder, `${server}.csv`);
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

  told(event: ClusterEvent): void {
    if (event.type === 'pulled') {
      const { count, last } = event;
      for (let index = last.index - count + 1; index <= last.index; index += 1) {
        this.#arrived(index, undefined);
      }
    } else if (event.type === 'committed' && event.isLeader) {
      for (const [index, way] of this.#ways) {
        if (index <= event.position.index) way.committedAtMs ??= performance.now();
      }
    }
  }

  persisted(throughIndex: number): void {
    for (const [index, way] of this.#ways) {
      if (index <= throughIndex) way.persistedAtMs ??= performance.now();
    }
  }

  applying(): void {
    this.#applyingSinceMs = performance.now();
  }

  /** Writes the timings of an applied entry. `loadAgeMs` is the age of the load reports used. */
  applied(index: number, decisions: readonly Decision[], loadAgeMs: number | undefined): void {
    const nowMs = performance.now();
    const way = this.#ways.get(index);
    this.#ways.delete(index);
    const last = decisions.at(-1);
    if (last === undefined) return;
    if (way?.elaborationMs !== undefined) {
      this.#note(index, 'RequestElab', way.elaborationMs);
      this.#note(index, 'ElectionNetworkMean', loadAgeMs);
      this.#note(index, 'VoteConsNetMean', since(way.arrivedAtMs, way.committedAtMs));
    }
    this.#note(index, 'VoteElectionMean', this.#voteMs);
    this.#note(index, 'VoteConsElabMean', since(way?.arrivedAtMs, way?.persistedAtMs));
    this.#note(index, 'ChoosingPhase', nowMs - this.#applyingSinceMs);
    this.#unwritten = [
      ...this.#unwritten.slice(1 - waitingMax),
      { request: index, decided: last.number },
    ];
    for (const { instance, to } of decisions) {
      if (to === this.#server) keep(this.#unsent, instance, { request: index, sinceMs: nowMs });
    }
  }

  /** Records that all decisions up to number `decided` are in the decision file. */
  written(decided: number, tookMs: number): void {
    const isWritten = (one: { readonly decided: number }): boolean => one.decided <= decided;
    for (const { request } of this.#unwritten.filter(isWritten)) {
      this.#note(request, 'WriteLog', tookMs);
    }
    this.#unwritten = this.#unwritten.filter(one => !isWritten(one));
  }

  /** Records that the local agent has reported its load and received its assignments. */
  answered({ duties }: QueryAnswer<'services.duties'>, askedAtMs: number): void {
    const nowMs = performance.now();
    this.#voteMs = nowMs - askedAtMs;
    for (const { instance, run } of duties) {
      const waiting = this.#unsent.get(instance.id);
      if (run === undefined || waiting === undefined) continue;
      this.#unsent.delete(instance.id);
      this.#note(waiting.request, 'TransfertReq', nowMs - waiting.sinceMs);
    }
  }

  #arrived(index: number, elaborationMs: number | undefined): void {
    const arrivedAtMs = performance.now();
    const way = { arrivedAtMs, elaborationMs, persistedAtMs: undefined, committedAtMs: undefined };
    keep(this.#ways, index, way);
  }

  #note(request: number, phase: Phase, ms: number | undefined): void {
    if (ms === undefined) return;
    this.#phases.add(request, new Date().toISOString(), phase, Math.round(1000 * ms));
  }
}

const since = (fromMs: number | undefined, toMs: number | undefined): number | undefined =>
  fromMs === undefined || toMs === undefined ? undefined : toMs - fromMs;

function keep<Key, Value>(map: Map<Key, Value>, key: Key, value: Value): void {
  const [oldest] = map.keys();
  if (map.size >= waitingMax && oldest !== undefined) map.delete(oldest);
  map.set(key, value);
}
