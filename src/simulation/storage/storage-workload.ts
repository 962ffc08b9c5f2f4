import { isMember } from '../../consensus/state/quorum.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { countSnapshotBytes, SimulatedDiskSpace } from '../cluster/disk-space.ts';
import type { Environment, RunUntil } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import type { StorageOptions } from '../core/options.ts';
import { mixSeed, Random } from '../core/random.ts';
import { findLatestLeader, type SimulatedOperator } from '../faults/operator.ts';
import { getJournalData } from '../models/journal-model.ts';
import type { ClientTask } from '../workloads/client.ts';
import { erase, readJournal } from './journal-checks.ts';
import { chooseJournalWrite, createAppend } from './journal-writes.ts';
import { assertRecovers } from './recovery.ts';
import { StorageFaults } from './storage-faults.ts';

const readIntervalMs = 3000;
/** A purge may wait a minute for its turn. */
const healingMaxMs = 150_000;

/** Fills the journal under unequal limits, and checks that only committed states remove entries. */
export class StorageWorkload {
  readonly faults: StorageFaults;
  readonly #servers: readonly SimulatedServer[];
  readonly #env: Environment;
  readonly #options: StorageOptions;
  readonly #random: Random;
  /** After the storm, the clients first make room and then append only orders. */
  #finalTrims: Operation[] | undefined;
  #lateOrderCount = 0;

  constructor(
    servers: readonly SimulatedServer[],
    operator: SimulatedOperator,
    env: Environment,
    options: StorageOptions,
  ) {
    this.#servers = servers;
    this.#env = env;
    this.#options = options;
    this.#random = new Random(mixSeed(env.options.seed, 124));
    this.faults = new StorageFaults(servers, operator, env);
    for (const [at, server] of servers.entries()) {
      const { limits = server.journalLimits, diskBytes } = options.servers[at] ?? {};
      server.journalLimits = limits;
      server.diskSpace =
        diskBytes === undefined
          ? undefined
          : new SimulatedDiskSpace(diskBytes, { hasReserveFile: true });
      // Entries age by the clocks of a majority.
      server.setWallClock(1e12 - server.clock.wallAt(0));
    }
  }

  readonly createWrite: ClientTask = name => {
    const isLate = this.#finalTrims !== undefined;
    const trim = this.#finalTrims?.pop();
    const operation = isLate
      ? (trim ?? createAppend('orders/late', name))
      : chooseJournalWrite(this.#random, name, this.#env, this.#options);
    return {
      transaction: singleOperation(operation),
      done: (result, position) => {
        const [answer] = result.type === 'done' ? result.answers : [];
        if (answer?.op !== 'journal.appendToStream') return;
        this.#env.checker.checkAck({ ...answer, ...position });
        if (isLate) this.#lateOrderCount += 1;
      },
      notAdmitted: () => trim && this.#finalTrims?.push(trim),
    };
  };

  start(): void {
    const { queue, now } = this.#env;
    const server = this.#servers[this.#random.below(this.#servers.length)];
    if (server !== undefined && !server.isPaused) void readJournal(server, this.#env);
    if (this.#finalTrims === undefined) queue.push(now() + readIntervalMs, () => this.start());
  }

  /** Trims the logs if a disk is small, and checks that writes resume. Call it after the storm. */
  async assertWritesResume(runUntil: RunUntil): Promise<void> {
    const { now, checker } = this.#env;
    this.#finalTrims = [];
    const hasSmallDisk = this.#servers.some(({ diskSpace }) => diskSpace !== undefined);
    const endMs = now() + healingMaxMs;
    // A write from before the end of the storm can still follow the first trim.
    do {
      const before = getJournalData(checker.stateChecker.latest).lastSeq + 1;
      if (hasSmallDisk)
        this.#finalTrims = [{ op: 'journal.trimStreams', name: 'logs/', isPrefix: true, before }];
      this.#lateOrderCount = 0;
      const haveResumed = (): boolean => this.#lateOrderCount > 2 && this.#finalTrims?.length === 0;
      if (await runUntil(now() + 20_000, haveResumed)) return;
      this.#enlargeNeededDisks();
    } while (now() < endMs);
    assertInvariant(false, 'liveness: writes did not resume after a trim that makes the data fit');
  }

  /**
   * A replacement must commit before the new server counts, so a voter that cannot hold the journal
   * blocks both it and the trim. The operator then enlarges that disk, as the manual says.
   */
  #enlargeNeededDisks(): void {
    const leader = this.#servers.find(({ isLeader }) => isLeader);
    if (leader === undefined || !this.#servers.some(({ isWiped }) => isWiped)) return;
    const dataBytes = leader.disk.archive.sizeBytes + 2 * countSnapshotBytes(leader.disk);
    for (const { diskSpace } of this.#servers) {
      if (diskSpace === undefined) continue;
      const neededBytes = dataBytes + 2 * diskSpace.reserveBytes;
      diskSpace.capacityBytes = Math.max(diskSpace.capacityBytes, neededBytes);
    }
  }

  /** Call it once the servers have converged. */
  async check(runUntil: RunUntil): Promise<void> {
    const env = this.#env;
    const { config } = findLatestLeader(this.#servers) ?? {};
    for (const server of this.#servers.filter(other => isMember(config, other))) {
      const retry = (check: typeof erase) => this.#retry(() => check(server, env), runUntil);
      assertInvariant(await retry(readJournal), `liveness: ${server.id} cannot read its journal`);
      assertInvariant(await retry(erase), `liveness: ${server.id} cannot erase trimmed entries`);
    }
    const { expiredBefore } = getJournalData(env.checker.stateChecker.latest);
    assertInvariant(
      this.#options.rules !== 'permanent' || expiredBefore === 1,
      `the entries before ${expiredBefore} have expired, although a rule keeps the orders`,
    );
    for (const backup of this.faults.recoveries) await assertRecovers(backup, env);
    env.coverage.increment('every server returned every visible entry');
  }

  async #retry(check: () => Promise<boolean>, runUntil: RunUntil): Promise<boolean> {
    const { now } = this.#env;
    for (const endMs = now() + healingMaxMs; now() < endMs; await runUntil(now() + 2000)) {
      let hasPassed: boolean | undefined;
      void check().then(result => {
        hasPassed = result;
      });
      await runUntil(endMs, () => hasPassed !== undefined);
      if (hasPassed) return true;
    }
    return false;
  }
}
