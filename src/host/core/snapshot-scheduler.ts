import { getVoters, quorumSize } from '../../consensus/state/quorum.ts';
import type { LogIndex } from '../../consensus/state/types.ts';
import type { HostContext } from './host-context.ts';
import { whenWhole } from './whole-state.ts';

/** A snapshot is due at this share of the log's limit, which leaves time to wait for other servers. */
const dueLogShare = 0.75;
/** A snapshot is also due once a restart would replay for this long, and longer than a save takes. */
const replayMaxMs = 2000;
/** Such a snapshot follows a pause of this many saves, so that it takes at most a tenth of the time. */
const pauseSaves = 9;
/** Servers that are due together start in this many turns. */
const turnCount = 5;

/** A request to take a snapshot in this server's next turn. */
type TurnRequest = {
  readonly start: () => void;
  /** Whether the snapshot cannot wait for other servers any longer. */
  readonly isUrgent: () => boolean;
};

type Context = Pick<HostContext, 'host' | 'timers' | 'applyLoop' | 'snapshotter'>;

/**
 * Starts snapshots so that a restart replays only briefly. All servers apply the same entries and
 * are due at the same time, so they take turns: a majority of the voters keeps its full speed.
 */
export class SnapshotScheduler {
  readonly #context: Context;
  #entryStartedAtMs = 0;
  /** The time spent applying entries since the last snapshot. */
  #applyMs = 0;
  #saveStartedAtMs: number | undefined;
  #lastSave: { readonly durationMs: number; readonly endedAtMs: number } | undefined;
  /** Set while a snapshot is due. */
  #cancelWait: (() => void) | undefined;
  #request: TurnRequest | undefined;
  #isStopped = false;

  constructor(context: Context) {
    this.#context = context;
  }

  onApplying(): void {
    this.#entryStartedAtMs = this.#context.host.now();
  }

  onApplied(): void {
    this.#applyMs += this.#context.host.now() - this.#entryStartedAtMs;
    if (this.#cancelWait === undefined) this.#waitIfDue(0);
  }

  onSaving(isSaving: boolean): void {
    const { host } = this.#context;
    const nowMs = host.now();
    if (isSaving) this.#applyMs = 0;
    else
      this.#lastSave = { durationMs: nowMs - (this.#saveStartedAtMs ?? nowMs), endedAtMs: nowMs };
    this.#saveStartedAtMs = isSaving ? nowMs : undefined;
    host.dispatch({ type: 'savingSnapshot', isSaving });
  }

  /** Makes a snapshot due, which the one caller takes itself. Returns a function that ends the request. */
  requestTurn(request: TurnRequest): () => void {
    this.#request = request;
    if (this.#cancelWait === undefined) this.#waitIfDue(0);
    return () => {
      this.#request = undefined;
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelWait?.();
  }

  get #isLogLong(): boolean {
    return this.#context.snapshotter.logShare >= dueLogShare;
  }

  /** Whether a snapshot is needed for more than a short replay. */
  get #isRequired(): boolean {
    return this.#isLogLong || this.#request !== undefined;
  }

  get #isDue(): boolean {
    return (
      this.#isRequired || this.#applyMs >= Math.max(replayMaxMs, this.#lastSave?.durationMs ?? 0)
    );
  }

  /** A turn lasts two heartbeat intervals, in which gossip shows that another server has started. */
  #waitIfDue(freeTurns: number): void {
    this.#cancelWait = undefined;
    if (!this.#isDue || this.#isStopped) return;
    const { host, timers, applyLoop } = this.#context;
    this.#cancelWait = timers.after(2 * host.view().timings.heartbeatIntervalMs, () =>
      whenWhole(applyLoop, () => this.#takeTurn(freeTurns)),
    );
  }

  #takeTurn(freeTurns: number): void {
    const { host, applyLoop, snapshotter } = this.#context;
    const view = host.view();
    const rank = view.config?.members.findIndex(({ id }) => id === view.identity.id) ?? 0;
    const isFree = this.#isDue && this.#mayStart();
    const hasTurn = isFree && freeTurns >= rank % turnCount;
    if (this.#request !== undefined) {
      if (hasTurn || this.#request.isUrgent()) this.#request.start();
    } else if (hasTurn) {
      // Followers and backups need the recent log. Its growth before a restart is unknown, so the
      // first snapshot compacts it, or a server that restarts often never would.
      const keepsLog = !this.#isLogLong && this.#lastSave !== undefined;
      const { state } = applyLoop;
      snapshotter.startIfIdle(state, view.positionAt(state.appliedIndex as LogIndex), { keepsLog });
    }
    this.#waitIfDue(isFree ? freeTurns + 1 : 0);
  }

  #mayStart(): boolean {
    const { host } = this.#context;
    const [view, nowMs] = [host.view(), host.now()];
    if (view.isReplaying || this.#saveStartedAtMs !== undefined) return false;
    const { durationMs = 0, endedAtMs = nowMs } = this.#lastSave ?? {};
    // An overloaded leader would delay every client, only to shorten its own next start.
    const shouldPause =
      nowMs - endedAtMs < pauseSaves * durationMs || (view.role === 'leader' && view.isOverloaded);
    if (shouldPause && !this.#isRequired) return false;
    const voterCount = getVoters(view.config).length;
    const savers = view.liveVoters(nowMs).filter(({ isSavingSnapshot }) => isSavingSnapshot);
    return savers.length < Math.max(1, voterCount - quorumSize(voterCount));
  }
}
