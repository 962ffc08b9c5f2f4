import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Entry, NodeId } from '../../consensus/state/types.ts';
import type { Hashing } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { BackgroundHasher } from './background-hasher.ts';
import { choosePeriodExponent } from './checkpoint-period.ts';
import { CheckpointScheduler } from './checkpoint-scheduler.ts';
import { type Comparison, compareHashes, type VoterHashes } from './compare-hashes.ts';
import {
  decodeHashReport,
  encodeHashReport,
  type HashReport,
  reportedCheckpointsMax,
} from './hash-report.ts';
import type { OwnCheckpoint } from './hash-state.ts';

/** How this server's state compared with the voters' at the checkpoint at log index `index`. */
export type Verdict =
  /** Nothing has been compared since this server started or installed a snapshot. */
  | { readonly type: 'unknown' }
  /** A majority of the voters has the same state. */
  | { readonly type: 'agrees'; readonly index: number }
  /** The voters in `agreeing`, a majority, share a state that differs from this server's. */
  | { readonly type: 'diverged'; readonly index: number; readonly agreeing: readonly NodeId[] }
  /** The voters differ, and no state is shared by a majority of them. */
  | { readonly type: 'noMajority'; readonly index: number };

/** Reports arrive by gossip, so a server polls them, this many times in the shortest period. */
const pollsPerMinPeriod = 4;
/** Own checkpoints are kept longer than they are gossiped, because a peer's gossip may be old. */
const keptCheckpointsMax = 16;
/** A new server asks for a short period until it has a verdict or this many checkpoints. */
const hurriedCheckpointsMax = 3;
/** How long differing voters wait for the hashes of the others, in shortest periods. */
const disputePeriods = 8;

/** Compares the hash of this server's replicated state with those of the voters. */
export class StateVerifier {
  readonly #context: HostContext;
  readonly #periodMinMs: number;
  readonly #hasher: BackgroundHasher;
  readonly #scheduler: CheckpointScheduler;
  readonly #listeners = new Set<(verdict: Verdict) => void>();
  #verdict: Verdict = { type: 'unknown' };
  #comparison: Comparison | undefined;
  /** Oldest first. */
  #checkpoints: readonly OwnCheckpoint[] = [];
  #periodMs: number;
  #disputedSinceMs: number | undefined;
  #commitIndexAtLastPoll = 0;
  #publishedNote: string | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(context: HostContext, { createHash, periodMinMs }: Hashing) {
    const { clock, timers } = context;
    const onHashed = (checkpoint: OwnCheckpoint): void => this.#addCheckpoint(checkpoint);
    this.#context = context;
    this.#periodMinMs = periodMinMs;
    this.#hasher = new BackgroundHasher({ clock, timers, createHash, onHashed });
    this.#scheduler = new CheckpointScheduler(context, this.#hasher);
    this.#periodMs = 2 ** this.#chooseOwnExponent(false);
    const { id } = context.host.view().identity;
    context.conditions.addSource(() => listStateConditions(id, this.#comparison));
  }

  /** The result of the latest conclusive comparison. */
  get verdict(): Verdict {
    return this.#verdict;
  }

  /** The comparison that led to the verdict, with the voters and the sections that differ. */
  get comparison(): Comparison | undefined {
    return this.#comparison;
  }

  get latestCheckpoint(): OwnCheckpoint | undefined {
    return this.#checkpoints.at(-1);
  }

  /** The newest checkpoint whose hash a majority shares. */
  get agreedCheckpoint(): OwnCheckpoint | undefined {
    const verdict = this.#verdict;
    if (verdict.type !== 'agrees') return undefined;
    return this.#checkpoints.find(({ index }) => index === verdict.index);
  }

  /** Figures for monitoring. `verified_index` is 0 unless the verdict is `agrees`. */
  get figures(): { machine: string; name: string; value: number }[] {
    return Object.entries({
      verified_index: this.#verdict.type === 'agrees' ? this.#verdict.index : 0,
      period_ms: this.#periodMs,
      busy_ms: Math.round(this.#hasher.totalMs),
      longest_slice_ms: Math.ceil(this.#hasher.longestSliceMs),
    }).map(([name, value]) => ({ machine: 'hash', name, value }));
  }

  /**
   * Calls `listener` whenever the verdict or its index changes. Returns a function that
   * unsubscribes.
   */
  onChange(listener: (verdict: Verdict) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  start(): void {
    this.#cancelTimer = this.#context.timers.after(this.#periodMinMs / pollsPerMinPeriod, () => {
      this.start();
      this.#scheduler.poll(this.#periodMs);
      this.#exchange();
      this.#commitIndexAtLastPoll = this.#context.host.view().knownCommitIndex;
    });
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#hasher.cancel();
  }

  /** Call it after each entry is applied, before the next one. */
  onApplied(entry: Entry): void {
    this.#scheduler.onApplied(entry, this.#periodMs);
  }

  /** Forgets the verdict. Call it after the state has been replaced by a snapshot. */
  onStateReplaced(): void {
    this.#scheduler.onStateReplaced();
    this.#checkpoints = [];
    this.#comparison = undefined;
    this.#disputedSinceMs = undefined;
    if (this.#verdict.type !== 'unknown') this.#setVerdict({ type: 'unknown' });
  }

  #addCheckpoint(checkpoint: OwnCheckpoint): void {
    const earlier = this.#checkpoints.filter(({ index }) => index < checkpoint.index);
    this.#checkpoints = [...earlier, checkpoint].slice(-keptCheckpointsMax);
    this.#exchange();
  }

  /** Reads the other members' reports, and publishes this server's. */
  #exchange(): void {
    const view = this.#context.host.view();
    const { id: ownId } = view.identity;
    const voters = (view.config?.members ?? []).filter(({ isVoter }) => isVoter);
    const isVoter = voters.some(({ id }) => id === ownId);
    const notes = new Map(view.memberFacts().map(fact => [fact.owner, fact.hashNote]));
    const reports = new Map(voters.map(({ id }) => [id, decodeHashReport(notes.get(id))]));
    const ownExponent = this.#chooseOwnExponent(view.role === 'leader' && this.#isCheckWanted());
    const leaderReport =
      view.leader === undefined || view.leader === ownId ? undefined : reports.get(view.leader);
    this.#periodMs = 2 ** (leaderReport?.periodExponent ?? ownExponent);
    this.#publish({
      periodExponent: ownExponent,
      wantsCheck: this.#wantsCheck,
      checkpoints: isVoter ? this.#checkpoints.slice(-reportedCheckpointsMax) : [],
    });
    this.#judge(
      voters.map(({ id }) => ({
        id,
        checkpoints: id === ownId ? this.#checkpoints : (reports.get(id)?.checkpoints ?? []),
      })),
    );
  }

  #chooseOwnExponent(isHurried: boolean): number {
    return choosePeriodExponent({
      periodMinMs: this.#periodMinMs,
      costMs: this.#hasher.costMs,
      memberCount: this.#context.host.view().config?.members.length ?? 1,
      isHurried,
    });
  }

  get #wantsCheck(): boolean {
    const isCaughtUp = this.#context.applyLoop.state.appliedIndex >= this.#commitIndexAtLastPoll;
    const isUnchecked = this.#verdict.type === 'unknown';
    return isUnchecked && isCaughtUp && this.#checkpoints.length < hurriedCheckpointsMax;
  }

  /** Whether a running member waits for its first comparison. */
  #isCheckWanted(): boolean {
    const { host } = this.#context;
    const ageMaxMs = disputePeriods * this.#periodMinMs;
    return host
      .view()
      .describe(host.now())
      .facts.some(
        ({ fact, ageMs }) => ageMs < ageMaxMs && decodeHashReport(fact.hashNote)?.wantsCheck,
      );
  }

  #publish(report: HashReport): void {
    const note = encodeHashReport(report);
    if (note === this.#publishedNote) return;
    this.#publishedNote = note;
    this.#context.host.dispatch({ type: 'hashNote', note });
  }

  #judge(voters: readonly VoterHashes[]): void {
    const judgedIndex = this.#comparison?.index ?? 0;
    const comparisons = this.#checkpoints
      .filter(({ index }) => index >= judgedIndex)
      .flatMap(checkpoint => compareHashes(checkpoint, voters) ?? []);
    const conclusion = comparisons.findLast(({ type }) => type !== 'disputed');
    if (conclusion !== undefined) this.#accept(conclusion);
    const newest = comparisons.at(-1);
    const nowMs = this.#context.host.now();
    // Under load a dispute moves from index to index, so only a newer conclusion ends it.
    if (conclusion !== undefined && (conclusion === newest || conclusion.index > judgedIndex))
      this.#disputedSinceMs = undefined;
    if (newest?.type !== 'disputed') return;
    this.#disputedSinceMs ??= nowMs;
    // The missing voters are probably down. Report the difference without them.
    if (
      nowMs - this.#disputedSinceMs >=
      Math.max(disputePeriods * this.#periodMinMs, this.#periodMs)
    )
      this.#accept({ ...newest, type: 'noMajority' });
  }

  #accept(comparison: Comparison): void {
    const { type, index, others } = comparison;
    // A diverged server must not resume service because a voter of the majority has stopped.
    if (type === 'disputed' || (type === 'noMajority' && this.#verdict.type === 'diverged')) return;
    const isSame = this.#comparison?.type === type && this.#comparison.index === index;
    this.#comparison = comparison;
    if (isSame) return;
    this.#setVerdict(type === 'diverged' ? { type, index, agreeing: others } : { type, index });
  }

  #setVerdict(verdict: Verdict): void {
    this.#verdict = verdict;
    for (const listener of this.#listeners) listener(verdict);
  }
}

/** Returns the condition that follows from a server's latest comparison, if any. */
function listStateConditions(
  server: string,
  comparison: Comparison | undefined,
): ConditionReport[] {
  if (comparison === undefined || comparison.type === 'agrees') return [];
  const { type, index, others, sections } = comparison;
  const place = `at log index ${index}${sections.length > 0 ? `, in ${sections.join(', ')}` : ''}`;
  const difference = `the state of ${server} differs from that of ${others.join(', ')} ${place}`;
  return type === 'diverged'
    ? [{ code: 'stateDiverged', cause: difference }]
    : [{ code: 'stateDisputed', cause: `${difference}, and no majority of the voters agrees` }];
}
