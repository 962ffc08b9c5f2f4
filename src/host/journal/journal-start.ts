import type { Observer } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { isCurrentLeader } from '../core/leadership.ts';
import { proposeTick } from '../core/propose-tick.ts';
import { findCommittedStart, findLocalStart, type JournalSources } from './journal-reader.ts';
import { hasCommittedStart, recordsExpiry, undecidedLevelMax } from './start-levels.ts';

/** The starts of the other members arrive by gossip, so the leader polls while it needs them. */
const pollIntervalMs = 200;

export type JournalStartOptions = {
  readonly sources: JournalSources;
  readonly observer: Pick<Observer, 'journalRepairReported'>;
  readonly repair: () => void;
};

/**
 * Releases up to 0.9.0 dropped old entries without a record, by their limits or by mistake. Each
 * server therefore gossips where its journal starts, and the leader commits the lowest start as the
 * last step before feature level 18. From then on, a server that starts later is damaged.
 */
export class JournalStart {
  readonly #context: HostContext;
  readonly #options: JournalStartOptions;
  #publishedSeq: number | undefined;
  #repairedFrom = 0;
  #isProposing = false;
  #cancelTimer: (() => void) | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, options: JournalStartOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** The highest feature level that the cluster may enter. Reads would fail above it. */
  get levelMax(): number {
    return this.#isUndecided ? undecidedLevelMax : Number.POSITIVE_INFINITY;
  }

  /** Whether the leader has yet to commit a start. */
  get #isUndecided(): boolean {
    const { sources } = this.#options;
    if (hasCommittedStart(sources.state)) return false;
    const committedSeq = findCommittedStart(sources);
    return this.#ownStart > 1 && (this.#findLowestPeer()?.seq ?? Infinity) > committedSeq;
  }

  start(): void {
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#check());
    this.#check();
  }

  stop(): void {
    this.#unsubscribe();
    this.#cancelTimer?.();
  }

  /** The first entry that this server has, or 1 if a committed state hides all before that. */
  get #ownStart(): number {
    const { sources } = this.#options;
    const seq = findLocalStart(sources);
    return seq > findCommittedStart(sources) ? seq : 1;
  }

  #check(): void {
    const { host, timers } = this.#context;
    const { sources, repair } = this.#options;
    // Below level 16, the start can still rise.
    const isFinal = recordsExpiry(sources.state) && host.view().divergence === undefined;
    const seq = isFinal ? this.#ownStart : undefined;
    const isDecided = hasCommittedStart(sources.state);
    // A leader of 0.10.0 would expire the entries that all voters have lost, at any level.
    this.#publish(isDecided ? undefined : seq);
    if (seq === undefined || seq === 1) return;
    this.#cancelTimer ??= timers.after(pollIntervalMs, () => {
      this.#cancelTimer = undefined;
      this.#check();
    });
    // Until it has applied an entry of its term, a leader may not know the committed floor.
    if (isCurrentLeader(this.#context)) void this.#commitLowestStart(seq);
    const committedSeq = findCommittedStart(sources);
    if (!isDecided || committedSeq === this.#repairedFrom) return;
    this.#repairedFrom = committedSeq;
    repair();
  }

  #publish(seq: number | undefined): void {
    if (seq === this.#publishedSeq) return;
    this.#publishedSeq = seq;
    this.#context.host.dispatch({ type: 'journalStart', seq });
  }

  async #commitLowestStart(ownSeq: number): Promise<void> {
    const { sources, observer } = this.#options;
    if (this.#isProposing || !this.#isUndecided || !this.#mayDecide()) return;
    const committedSeq = findCommittedStart(sources);
    const before = Math.min(ownSeq, this.#findLowestPeer()?.seq ?? ownSeq);
    this.#isProposing = true;
    const expiry = { op: 'journal.expire', before } as const;
    const isApplied = await proposeTick(this.#context, [expiry], { isUpgrade: true });
    this.#isProposing = false;
    if (!isApplied) return;
    observer.journalRepairReported(
      'warn',
      `no member has journal entries ${committedSeq} to ${before - 1}, so they now count as expired`,
    );
  }

  /** The decision is final, so it waits for every copy, and for the end of a hold on the level. */
  #mayDecide(): boolean {
    const view = this.#context.host.view();
    if (view.membersBelow(undecidedLevelMax + 1).length > 0) return false;
    const reported = new Set([view.identity.id, ...this.#listPeers().map(({ id }) => id)]);
    return view.config?.members.every(({ id }) => reported.has(id)) === true;
  }

  #listPeers() {
    const view = this.#context.host.view();
    return view
      .memberFacts()
      .flatMap(({ owner: id, journalStart: seq }) =>
        id === view.identity.id || seq === undefined ? [] : [{ id, seq }],
      );
  }

  #findLowestPeer() {
    return this.#listPeers().sort((a, b) => a.seq - b.seq)[0];
  }
}
