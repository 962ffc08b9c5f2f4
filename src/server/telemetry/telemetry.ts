import { type DurationHistogram, HistogramRecorder } from '../../common/collections/histogram.ts';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { describeTransferReason } from '../../common/events/transfer-reason.ts';
import { latencyBoundsMs, leaderHistoryMax } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import { isLargeCluster, isVoterOrLearner } from '../../consensus/state/topology.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { EntryTimes } from '../../transport/generated/gossipraft/EntryTimes.ts';
import type { Leadership } from '../../transport/generated/gossipraft/Leadership.ts';
import type { Telemetry as WireTelemetry } from '../../transport/generated/gossipraft/Telemetry.ts';
import { type BatchCursor, BatchTimes, trackedBatchesMax } from './batch-times.ts';

/** A step of the write path, with the time that each tracked batch took to get through it. */
type Stage = BatchCursor & { readonly elapsedMs: Float64Array };
type Follower = BatchCursor & { readonly latencies: HistogramRecorder };
type ObservedView = Pick<View, 'role' | 'config' | 'identity' | 'durableIndexOf'>;

const createStage = (): Stage => ({ next: 0, elapsedMs: new Float64Array(trackedBatchesMax) });

/**
 * Measures the write path of one server, once per batch of entries, and remembers recent leaders.
 * The protocol never reads any of it.
 */
export class Telemetry {
  readonly #view: ObservedView;
  readonly #nowMs: () => number;
  readonly #batches = new BatchTimes();
  readonly #stages = { durable: createStage(), committed: createStage(), applied: createStage() };
  readonly #followers = new Map<string, Follower>();
  readonly #diskSync = new HistogramRecorder(latencyBoundsMs);
  readonly #commit = new HistogramRecorder(latencyBoundsMs);
  readonly #apply = new HistogramRecorder(latencyBoundsMs);
  #leaders: readonly Leadership[] = [];
  #leaderCount = 0;
  #applyStartedAtMs = 0;
  #writeCount = 0;

  constructor(view: ObservedView, nowMs: () => number = () => performance.now()) {
    this.#view = view;
    this.#nowMs = nowMs;
  }

  /** The number of terms since the start in which this server has known a leader. */
  get leaderCount(): number {
    return this.#leaderCount;
  }

  get diskSync(): DurationHistogram {
    return this.#diskSync.snapshot();
  }

  appended(entries: readonly Entry[]): void {
    const [first, last] = [entries[0], entries.at(-1)];
    if (this.#view.role !== 'leader' || first === undefined || last === undefined) return;
    const slot = this.#batches.add(first.index, last.index, this.#nowMs());
    // The slot may still hold the times of an overwritten batch.
    this.#stages.applied.elapsedMs[slot] = -1;
  }

  synced(durationMs: number): void {
    this.#diskSync.add(durationMs);
  }

  persisted(index: number): void {
    this.#advance(this.#stages.durable, index);
  }

  /** Call it after each peer message, because any of them can carry durable positions. */
  received(): void {
    const view = this.#view;
    if (view.role !== 'leader') return;
    const members = view.config?.members ?? [];
    for (const member of members) {
      const { id } = member;
      // In a large cluster, a non-voter's position arrives late by design, which is not latency.
      const isReportedLate = isLargeCluster(members.length) && !isVoterOrLearner(member);
      if (id === view.identity.id || isReportedLate) continue;
      const follower = this.#getFollower(id);
      const index = view.durableIndexOf(id);
      for (let slot = 0; slot >= 0;) {
        slot = this.#batches.pass(follower, index);
        if (slot >= 0) follower.latencies.add(this.#batches.ageMs(slot, this.#nowMs()));
      }
    }
  }

  applying(): void {
    this.#applyStartedAtMs = this.#nowMs();
  }

  applied(index: number, transactionCount: number): void {
    this.#apply.add(this.#nowMs() - this.#applyStartedAtMs);
    this.#writeCount += transactionCount;
    this.#advance(this.#stages.applied, index);
  }

  onEvent(event: ClusterEvent): void {
    if (event.type === 'committed' && event.isLeader) {
      this.#advance(this.#stages.committed, event.position.index, this.#commit);
    } else if (event.type === 'steppedDown') {
      // The next leader may replace these entries.
      this.#batches.clear();
    } else if (event.type === 'electionWon') {
      this.#addLeader(event.term, this.#view.identity.id);
    } else if (event.type === 'leaderKnown') {
      this.#addLeader(event.term, event.leader);
    } else if (event.type === 'transferCompleted') {
      const transfer = `${event.from} handed over: ${describeTransferReason(event.reason)}`;
      this.#leaders = this.#leaders.map(known =>
        known.term === event.term ? { ...known, transfer } : known,
      );
    }
  }

  describe(tracedIndex: number): WireTelemetry {
    const members = new Set<string>(this.#view.config?.members.map(({ id }) => id));
    for (const id of this.#followers.keys()) if (!members.has(id)) this.#followers.delete(id);
    return {
      diskSync: this.#diskSync.snapshot(),
      commit: this.#commit.snapshot(),
      apply: this.#apply.snapshot(),
      replication: Object.fromEntries(
        [...this.#followers].map(([id, { latencies }]) => [id, latencies.snapshot()]),
      ),
      writes: this.#writeCount,
      leaders: [...this.#leaders],
      tracedEntry: tracedIndex > 0 ? this.#trace(tracedIndex) : null,
    };
  }

  #trace(index: number): EntryTimes | null {
    const slot = this.#batches.find(index);
    const { durable, committed, applied } = this.#stages;
    const appliedMs = applied.elapsedMs[slot] ?? -1;
    if (appliedMs < 0) return null;
    const [durableMs = 0, committedMs = 0] = [durable.elapsedMs[slot], committed.elapsedMs[slot]];
    return { durableMs, committedMs, appliedMs };
  }

  #advance(stage: Stage, index: number, histogram?: HistogramRecorder): void {
    for (;;) {
      const slot = this.#batches.pass(stage, index);
      if (slot < 0) return;
      const elapsedMs = this.#batches.ageMs(slot, this.#nowMs());
      stage.elapsedMs[slot] = elapsedMs;
      histogram?.add(elapsedMs);
    }
  }

  #getFollower(id: string): Follower {
    let follower = this.#followers.get(id);
    if (follower === undefined) {
      follower = { next: 0, latencies: new HistogramRecorder(latencyBoundsMs) };
      this.#followers.set(id, follower);
    }
    return follower;
  }

  #addLeader(term: number, leader: string): void {
    if (this.#leaders.at(-1)?.term === term) return;
    this.#leaderCount += 1;
    const leadership = { term, leader, sinceWallMs: Date.now() };
    this.#leaders = [...this.#leaders, leadership].slice(-leaderHistoryMax);
  }
}
