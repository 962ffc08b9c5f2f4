import type { CompactableLog } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import type { Compactor } from '../journal/compactor.ts';

/** Followers get this long to pull the sealed entries. Later they need a snapshot instead. */
const followerGraceMs = 500;
/** How many grace periods to wait for the sealed entries to be applied, and then to be deleted. */
const waitsMax = 20;

type PurgeContext = Pick<HostContext, 'host' | 'applyLoop' | 'snapshotter' | 'timers'> & {
  readonly log: CompactableLog;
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

  /** Resolves once no entry appended before the call is left in the log, and rejects otherwise. */
  async purge(): Promise<void> {
    const { host, log, applyLoop, snapshotter } = this.#context;
    const { state } = applyLoop;
    if (state.legacy !== undefined) throw new Error('the cluster is still upgrading from 0.1');
    const sealedIndex = log.lastIndex;
    log.seal();
    await this.#poll(
      () => state.appliedIndex >= sealedIndex,
      `log entry ${sealedIndex} has not been applied; check that the cluster has a leader`,
    );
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
      if (!this.#isStopped) await this.#wait();
      if (this.#isStopped) throw new Error('the server is shutting down');
      if (await isDone()) return;
    }
    throw new Error(failure);
  }

  #wait(): Promise<void> {
    return new Promise(resolve => {
      const finish = (): void => {
        cancelTimer();
        this.#cancelWaits.delete(finish);
        resolve();
      };
      const cancelTimer = this.#context.timers.after(followerGraceMs, finish);
      this.#cancelWaits.add(finish);
    });
  }
}
