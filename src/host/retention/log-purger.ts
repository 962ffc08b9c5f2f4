import type { CompactableLog } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import type { SnapshotScheduler } from '../core/snapshot-scheduler.ts';
import type { Compactor } from '../journal/compactor.ts';

/** Followers get this long to pull the sealed entries. Later they need a snapshot instead. */
const followerGraceMs = 500;
/** How many grace periods to wait for the sealed entries to be applied, and then to be deleted. */
const waitsMax = 20;
/** A purge waits at most this long for the snapshots of other servers. */
const turnWaitMaxMs = 40_000;

type PurgeContext = Pick<HostContext, 'host' | 'applyLoop' | 'snapshotter' | 'timers'> & {
  readonly log: CompactableLog;
  readonly snapshotScheduler: Pick<SnapshotScheduler, 'requestTurn'>;
};

/** Deletes the whole Raft log, including its active segment, behind a new snapshot. */
export class LogPurger {
  readonly #context: PurgeContext;
  readonly #compactor: Compactor;
  readonly #cancelWaits = new Set<() => void>();
  #isStopped = false;

  constructor(context: PurgeContext, compactor: Compactor) {
    this.#context = context;
    this.#compactor = compactor;
  }

  /**
   * Resolves once no entry appended before the call is left in the log, and rejects otherwise. A trim
   * makes a purge due on all servers at once, so its snapshot waits for its turn until `isUrgent`.
   */
  async purge(isUrgent: () => boolean): Promise<void> {
    const { host, log, applyLoop, snapshotter } = this.#context;
    const { state } = applyLoop;
    if (state.legacy !== undefined) throw new Error('the cluster is still upgrading from 0.1');
    const sealedIndex = log.lastIndex;
    log.seal();
    await this.#poll(
      () => state.appliedIndex >= sealedIndex,
      `log entry ${sealedIndex} has not been applied; check that the cluster has a leader`,
    );
    if (!isUrgent()) await this.#waitForTurn(isUrgent);
    await snapshotter.takeSnapshot(state, index => host.view().positionAt(index));
    const dropLog = async (): Promise<boolean> => {
      await this.#compactor.dropCoveredLog();
      return log.firstIndex > sealedIndex;
    };
    if (await dropLog()) return;
    await this.#poll(dropLog, 'the log could not start a new file; check that the disk has space');
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#cancelWaits) cancel();
  }

  async #poll(isDone: () => boolean | Promise<boolean>, failure: string): Promise<void> {
    for (let waitCount = 0; waitCount < waitsMax; waitCount += 1) {
      await this.#wait(finish => this.#context.timers.after(followerGraceMs, finish));
      if (await isDone()) return;
    }
    throw new Error(failure);
  }

  #waitForTurn(isUrgent: () => boolean): Promise<void> {
    const { host, snapshotScheduler } = this.#context;
    const endsAtMs = host.now() + turnWaitMaxMs;
    return this.#wait(start =>
      snapshotScheduler.requestTurn({
        start,
        isUrgent: () => isUrgent() || host.now() >= endsAtMs,
      }),
    );
  }

  /** Waits until `subscribe` calls back, and then cancels it. Rejects if the server stops first. */
  async #wait(subscribe: (finish: () => void) => () => void): Promise<void> {
    if (!this.#isStopped)
      await new Promise<void>(resolve => {
        const finish = (): void => {
          cancel();
          this.#cancelWaits.delete(finish);
          resolve();
        };
        const cancel = subscribe(finish);
        this.#cancelWaits.add(finish);
      });
    if (this.#isStopped) throw new Error('the server is shutting down');
  }
}
