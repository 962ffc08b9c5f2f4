import type { Entry } from '../../consensus/state/types.ts';
import type { HostContext } from '../core/host-context.ts';
import type { BackgroundHasher } from './background-hasher.ts';
import { startsPeriod } from './checkpoint-period.ts';

/** An unchanged state is hashed again after this many periods, to find damage to memory. */
const rehashPeriods = 10;
const rehashMinMs = 60_000;
/** A server that is catching up passes checkpoints in quick succession, and hashes only this many. */
const hashesPerPeriodMax = 4;

/** Starts a hash of the state at each checkpoint. See `checkpoint-period.ts` for the rule. */
export class CheckpointScheduler {
  readonly #context: HostContext;
  readonly #hasher: BackgroundHasher;
  /** The end of the log at startup. The other servers have long passed these entries. */
  readonly #replayedThroughIndex: number;
  #lastWallMs: number;
  #hashedIndex: number | undefined;
  /** The applied index at the last poll, and when it was first seen. */
  #resting = { index: 0, sinceMs: 0 };

  constructor(context: HostContext, hasher: BackgroundHasher) {
    this.#context = context;
    this.#hasher = hasher;
    this.#replayedThroughIndex = context.log.lastIndex;
    this.#lastWallMs = context.applyLoop.state.clock.wallMs;
  }

  onApplied({ kind, index, wallMs }: Entry, periodMs: number): void {
    if (kind === 'noop') return;
    const isCheckpoint = startsPeriod(this.#lastWallMs, wallMs, periodMs);
    this.#lastWallMs = wallMs;
    if (!isCheckpoint || index <= this.#replayedThroughIndex) return;
    if (this.#sinceHashMs >= periodMs / hashesPerPeriodMax) this.#startHash();
  }

  /** Hashes the state if the log is idle. */
  poll(periodMs: number): void {
    const { host, applyLoop } = this.#context;
    const index = applyLoop.state.appliedIndex;
    if (index !== this.#resting.index) this.#resting = { index, sinceMs: host.now() };
    const isIdle = host.now() - this.#resting.sinceMs >= periodMs;
    if (!isIdle || index === 0 || index < host.view().knownCommitIndex) return;
    const isRehashDue = this.#sinceHashMs >= Math.max(rehashMinMs, rehashPeriods * periodMs);
    if (index !== this.#hashedIndex || isRehashDue) this.#startHash();
  }

  onStateReplaced(): void {
    this.#hasher.cancel();
    this.#hashedIndex = undefined;
    this.#lastWallMs = this.#context.applyLoop.state.clock.wallMs;
  }

  get #sinceHashMs(): number {
    return this.#context.host.now() - this.#hasher.finishedAtMs;
  }

  #startHash(): void {
    const { host, applyLoop } = this.#context;
    const { state } = applyLoop;
    const hasPeers = (host.view().config?.members.length ?? 0) > 1;
    if (!hasPeers || state.legacy !== undefined || this.#hasher.isRunning) return;
    this.#hashedIndex = state.appliedIndex;
    this.#hasher.start(state);
  }
}
