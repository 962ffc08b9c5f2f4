import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { getVoters } from '../../consensus/state/quorum.ts';
import type { Divergence, LogIndex, NodeId, Position } from '../../consensus/state/types.ts';
import { captureState } from '../../machines/runtime/encoding/snapshot-records.ts';
import type { SnapshotStore } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { rejectIfDiverged } from '../core/rejection.ts';
import { whenWhole } from '../core/whole-state.ts';
import type { StateVerifier, Verdict } from './state-verifier.ts';

/** Durations, in election timeouts. */
const timeouts = {
  poll: 0.25,
  /** The longest delay after a failed download. */
  downloadRetryMax: 30,
  /**
   * The longest delay between two replacements of the state. A server that has been healthy for
   * this long is repaired without delay again.
   */
  repeatMax: 600,
  /** How long a repair may wait for a leader or a comparison before it counts as stuck. */
  stuckAfter: 60,
  /** How long a source waits to apply the entries that its snapshot must cover. */
  applyWait: 2,
} as const;
/** A repair counts as stuck after this many failed downloads or recent replacements. */
const attemptsUntilStuck = 3;

type Phase =
  /** `verifying`: the state has been replaced and awaits a comparison. */
  | { readonly type: 'healthy' | 'keepingEvidence' | 'verifying' }
  | { readonly type: 'waiting'; readonly untilMs: number }
  | { readonly type: 'downloading'; readonly source: NodeId };

export type StateRepairOptions = {
  readonly verifier: Pick<StateVerifier, 'verdict' | 'onChange'>;
  readonly store: Pick<SnapshotStore, 'keepEvidence'>;
  readonly emit: (event: ClusterEvent) => void;
};

/**
 * Takes this server out of service when its state differs from the majority's, and replaces its
 * state, log and archive with a peer's. Only the mark "diverged" is persisted. It is removed after
 * the new state has been verified, so a server that restarts at any point repeats the repair.
 */
export class StateRepair {
  readonly #context: HostContext;
  readonly #options: StateRepairOptions;
  readonly #divergedListeners = new Set<() => void>();
  readonly #replacedListeners = new Set<() => void>();
  #phase: Phase = { type: 'healthy' };
  #phaseSinceMs = 0;
  #failedDownloadCount = 0;
  #replacementCount = 0;
  #attemptCount = 0;
  #divergenceCount = 0;
  #pendingEvidence: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #unsubscribe: (() => void) | undefined;
  #isStopped = false;

  constructor(context: HostContext, options: StateRepairOptions) {
    this.#context = context;
    this.#options = options;
    context.conditions.addSource(() => this.#listConditions());
    context.snapshots.onRepairEnded(position => this.#onDownloadEnded(position));
  }

  start(): void {
    this.#unsubscribe = this.#options.verifier.onChange(verdict => this.#onVerdict(verdict));
    const { divergence } = this.#context.host.view();
    if (divergence !== undefined) this.#begin(divergence);
  }

  /** Resolves once no evidence is being written. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#unsubscribe?.();
    this.#cancelTimer?.();
    await this.#pendingEvidence;
  }

  /** Calls `listener` when this server stops serving. Returns a function that unsubscribes. */
  onDiverged(listener: () => void): () => void {
    this.#divergedListeners.add(listener);
    return () => this.#divergedListeners.delete(listener);
  }

  /** Calls `listener` after a repair has replaced the state, so that copies of it are rebuilt. */
  onReplaced(listener: () => void): void {
    this.#replacedListeners.add(listener);
  }

  /**
   * Returns a function that throws if this server is diverged, or has been since this call. A slow
   * transfer of old data may outlast a whole repair.
   */
  createGuard(): () => void {
    const divergenceCount = this.#divergenceCount;
    return () => {
      const rejection = rejectIfDiverged(this.#context);
      if (rejection !== undefined) throw new Error(rejection.detail);
      if (divergenceCount !== this.#divergenceCount)
        throw new Error('the state of this server was repaired during the transfer; try again');
    };
  }

  /**
   * Makes sure that this server's newest snapshot covers `minIndex`, for the repair of a peer.
   * Rejects if it cannot, or if no majority shares this server's state.
   */
  async prepareSnapshot(minIndex: number): Promise<void> {
    const { host, requests, applyLoop, snapshotter } = this.#context;
    const waitMs = this.#toMs(timeouts.applyWait);
    const isApplied = await new Promise<boolean>(resolve =>
      requests.whenApplied(minIndex, applyLoop.state.appliedIndex, resolve, waitMs),
    );
    if (!isApplied) throw new Error(`entry ${minIndex} is not applied on this server yet`);
    if (this.#options.verifier.verdict.type === 'noMajority')
      throw new Error('no majority shares the state of this server');
    await snapshotter.cover(minIndex, applyLoop.state, index => host.view().positionAt(index));
  }

  #onVerdict(verdict: Verdict): void {
    if (verdict.type !== 'diverged') return;
    if (this.#phase.type === 'healthy') {
      const healthyMs = this.#context.host.now() - this.#phaseSinceMs;
      if (healthyMs > this.#toMs(timeouts.repeatMax)) this.#replacementCount = 0;
      this.#begin(this.#mark(verdict));
    } else if (this.#phase.type === 'verifying') {
      this.#mark(verdict);
      this.#scheduleReplacement();
    }
  }

  #mark({ index, agreeing }: Divergence): Divergence {
    const divergence = { index, agreeing };
    this.#context.host.dispatch({ type: 'diverged', divergence });
    return divergence;
  }

  #begin(divergence: Divergence): void {
    this.#divergenceCount += 1;
    this.#enter({ type: 'keepingEvidence' });
    this.#options.emit({ type: 'repairStarted', ...divergence });
    for (const listener of this.#divergedListeners) listener();
    whenWhole(this.#context.applyLoop, () => this.#keepEvidence(divergence));
    this.#schedulePoll();
  }

  #keepEvidence(divergence: Divergence): void {
    if (this.#isStopped) return;
    const { host, applyLoop } = this.#context;
    const { state } = applyLoop;
    const position = host.view().positionAt(state.appliedIndex as LogIndex);
    const records = state.legacy === undefined ? captureState(state) : [];
    this.#pendingEvidence = this.#options.store
      .keepEvidence(divergence.index, { position, records }, () => this.#isStopped)
      .then(() => this.#scheduleReplacement());
  }

  /** Backs off, because a lasting cause such as non-deterministic code defeats every repair. */
  #scheduleReplacement(): void {
    const count = this.#replacementCount;
    this.#wait(count === 0 ? 0 : Math.min(timeouts.repeatMax, 2 ** count));
  }

  #wait(timeoutCount: number): void {
    this.#enter({ type: 'waiting', untilMs: this.#context.host.now() + this.#toMs(timeoutCount) });
  }

  /** Runs from a timer, so the core handles each event before `dispatch` returns. */
  #poll(): void {
    const phase = this.#phase;
    // Safety rule 15: an agreement counts only after the files were replaced. Before, the wrong
    // value may have been overwritten in memory and still be in the snapshot or the log.
    if (phase.type === 'verifying') this.#finishIfVerified();
    if (phase.type === 'waiting' && this.#context.host.now() >= phase.untilMs) this.#download();
    if (this.#phase.type !== 'healthy') this.#schedulePoll();
  }

  #schedulePoll(): void {
    this.#cancelTimer = this.#context.timers.after(this.#toMs(timeouts.poll), () => this.#poll());
  }

  #finishIfVerified(): void {
    const { host } = this.#context;
    const { verdict } = this.#options.verifier;
    if (verdict.type !== 'agrees') return;
    host.dispatch({ type: 'repaired', index: verdict.index });
    if (host.view().divergence === undefined) this.#enter({ type: 'healthy' });
  }

  #download(): void {
    const { host } = this.#context;
    const source = host.view().canStartRepair ? this.#chooseSource() : undefined;
    if (source === undefined) return;
    this.#attemptCount += 1;
    this.#enter({ type: 'downloading', source });
    host.dispatch({ type: 'repair', source });
  }

  /** Takes the agreeing voters in turn. Returns undefined while there is no majority. */
  #chooseSource(): NodeId | undefined {
    const view = this.#context.host.view();
    const { verdict } = this.#options.verifier;
    if (verdict.type === 'noMajority') return undefined;
    const { agreeing = [] } = (verdict.type === 'diverged' ? verdict : view.divergence) ?? {};
    const healthyPeers = view
      .memberFacts()
      .filter(({ owner, divergedAt }) => owner !== view.identity.id && divergedAt === undefined)
      .map(({ owner }) => owner);
    const voters = getVoters(view.config).map(({ id }) => id);
    // The agreeing voters may all have been replaced since.
    const trusted = agreeing.some(id => voters.includes(id)) ? agreeing : voters;
    const sources = trusted.filter(id => healthyPeers.includes(id));
    return sources[this.#attemptCount % sources.length];
  }

  #onDownloadEnded(installed: Position | undefined): void {
    if (this.#phase.type !== 'downloading') return;
    if (installed === undefined) {
      this.#wait(Math.min(timeouts.downloadRetryMax, 2 ** this.#failedDownloadCount / 2));
      this.#failedDownloadCount += 1;
      return;
    }
    const { index } = installed;
    this.#options.emit({ type: 'repairInstalled', source: this.#phase.source, index });
    this.#failedDownloadCount = 0;
    this.#replacementCount += 1;
    this.#enter({ type: 'verifying' });
    for (const listener of this.#replacedListeners) listener();
  }

  #enter(phase: Phase): void {
    this.#phase = phase;
    this.#phaseSinceMs = this.#context.host.now();
  }

  #toMs(timeoutCount: number): number {
    return timeoutCount * this.#context.host.view().timings.electionTimeoutMs;
  }

  #listConditions(): ConditionReport[] {
    const { divergence, identity } = this.#context.host.view();
    if (divergence === undefined) return [];
    const obstacle = this.#describeObstacle();
    const subject = `the repair of ${identity.id}, which diverged at index ${divergence.index},`;
    return obstacle === undefined
      ? [{ code: 'repairRunning', cause: `${subject} is running` }]
      : [{ code: 'repairStuck', cause: `${subject} is stuck: ${obstacle}` }];
  }

  #describeObstacle(): string | undefined {
    const phase = this.#phase;
    if (this.#options.verifier.verdict.type === 'noMajority') return 'no majority shares a state';
    if (this.#failedDownloadCount >= attemptsUntilStuck)
      return `${this.#failedDownloadCount} snapshot downloads have failed`;
    if (this.#replacementCount >= attemptsUntilStuck)
      return `its state keeps diverging, and has been replaced ${this.#replacementCount} times`;
    const waitedMs = this.#context.host.now() - this.#phaseSinceMs;
    if (waitedMs < this.#toMs(timeouts.stuckAfter)) return undefined;
    if (phase.type === 'verifying') return 'too few voters have reported a hash of the new state';
    return phase.type === 'waiting' ? 'it cannot reach a leader or an agreeing voter' : undefined;
  }
}
