import { createHash } from 'node:crypto';
import type { JournalLimits } from '../../common/journal-limits.ts';
import type { NodeId } from '../../common/types.ts';
import type { Replica } from '../../consensus/state/replica.ts';
import type { Effect, Entry, Message } from '../../consensus/state/types.ts';
import type { Archive, Clock, MetadataWriter, Timers } from '../../host/core/environment.ts';
import {
  type ConsistencyOptions,
  ReadBarrier,
  type ReadCallback,
} from '../../host/core/read-barrier.ts';
import { type CreatedHost, createHost } from '../../host/create-host.ts';
import { type JournalSources, LogCompactedError } from '../../host/journal/journal-reader.ts';
import type { QueryReply } from '../../host/queries.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import type { QueryFields, QueryName } from '../../machines/runtime/registry.ts';
import { isOutOfSpace } from '../../storage/fs/file-system.ts';
import { MemoryStore } from '../../storage/log/memory-store.ts';
import type { SimulatedClock } from '../core/clock.ts';
import { getServerOptions } from '../core/options.ts';
import { mixSeed, Random } from '../core/random.ts';
import { countResults } from './count-results.ts';
import type { SimulatedDisk } from './disk.ts';
import type { SimulatedDiskSpace } from './disk-space.ts';
import type { Environment, ProcessLifetime } from './environment.ts';
import { createHostLimits } from './host-limits.ts';
import { SimulatedLog } from './log.ts';
import { openArchive, startArchive } from './open-archive.ts';
import { PageCacheChecker } from './page-cache-checker.ts';
import type { PlantedDivergence } from './planted-divergence.ts';
import type { QueryRequest } from './replies.ts';
import type { Slowness } from './slowness.ts';
import { SimulatedSnapshots } from './snapshots.ts';
import { createTimers } from './timers.ts';

export type ProcessOptions = {
  readonly id: NodeId;
  readonly startCount: number;
  readonly disk: SimulatedDisk;
  readonly clock: SimulatedClock;
  readonly random: Random;
  readonly env: Environment;
  readonly listedServers: readonly NodeId[];
  readonly owner: ProcessOwner;
  /** The highest feature level that this server version supports. */
  readonly commandLevel: number;
  /** The custom state machines that this process has loaded. */
  readonly machines: readonly MachineDefinition[] | undefined;
};

export type ProcessOwner = {
  readonly planted: PlantedDivergence;
  readonly slowness: Slowness;
  readonly journalLimits: JournalLimits;
  readonly diskSpace: SimulatedDiskSpace | undefined;
  /** Called after the consensus core has processed an event, before the resulting effects run. */
  beforeEffects(): void;
  /** Called after an event's effects have run or a simulated power loss has interrupted them. */
  afterEffects(wasInterrupted: boolean): void;
  appended(entries: readonly Entry[]): void;
  onSend(message: Message): void;
  removed(): void;
  halted(reason: string): void;
};

/** The number of entries between checks of the job table, which are slow. */
const entriesPerJobCheck = 16;
/** In one of this many seeds, servers pause in the middle of entries. */
const seedsPerPausingSeed = 8;
/** The probability of a pause after each step of an entry. */
const entryPauseProbability = 0.1;
/** The longest such pause, in heartbeat intervals. Reads, snapshots and crashes fall into it. */
const entryPauseMaxHeartbeats = 0.25;
const diskPollIntervalMs = 100;
const untracedEffects = new Set<Effect['type']>([
  ...(['send', 'tell', 'append', 'truncate', 'resetLog', 'apply', 'persistVote'] as const),
  ...(['persistConfig', 'fetchSnapshot', 'loadSnapshot', 'removed', 'halt'] as const),
]);

/**
 * One server process, from start to exit. Runs the production host code on a simulated clock,
 * timers, disk and network. No callback runs while the process is paused or after it exits.
 */
export class SimulatedProcess implements ProcessLifetime {
  readonly replica: Replica;
  readonly store: MemoryStore;
  readonly archive: Archive;
  readonly snapshots: SimulatedSnapshots;
  readonly host: CreatedHost;
  isPaused = false;
  hasExited = false;
  /** While set, entries pause after every step, so that a scripted test can apply one slowly. */
  appliesSlowly = false;
  readonly #readBarrier: ReadBarrier;
  readonly #options: ProcessOptions;
  /** A second random generator. Using it leaves the main generator's sequence for a seed intact. */
  readonly #extraRandom: Random;
  /** Decides the pauses within entries, without changing the other generators' sequences. */
  readonly #entryRandom: Random;
  readonly #exitListeners: (() => void)[] = [];
  #deferredTasks: (() => void)[] = [];
  /** The process is stalled and handles no events until this time. */
  #busyUntilMs = 0;
  #crashPointFraction: number | undefined;
  /** The number of queries in flight. */
  #pendingQueryCount = 0;

  constructor(options: ProcessOptions) {
    const { id, startCount, disk, random, env, listedServers, commandLevel } = options;
    this.#options = options;
    this.#extraRandom = new Random(mixSeed(env.options.seed, 10, Number(id.slice(1)), startCount));
    this.#entryRandom = new Random(mixSeed(env.options.seed, 51, Number(id.slice(1)), startCount));
    this.store = new MemoryStore(
      {
        // Delay the notification, so that the log may be truncated before the host receives it.
        persisted: (logGeneration, index) =>
          this.after(random.delay(20), () => {
            this.#measureDisk();
            this.host.host.dispatch({ type: 'persisted', logGeneration, index });
          }),
        failed: error => {
          throw error;
        },
      },
      disk.recover(),
    );
    const settings = getServerOptions(env.options, id, startCount);
    const seed = random.below(2 ** 31);
    const clock = this.#createClock();
    const now = clock.monotonicNow();
    this.replica = disk.boot(listedServers, settings, { seed, now, commandLevel });
    this.archive = openArchive(this, {
      ...options,
      random: new Random(mixSeed(env.options.seed, 52, Number(id.slice(1)), startCount)),
      diskSpace: options.owner.diskSpace,
      getLog: () => this.store.entries,
      // A real server measures its disk after such writes too, without waiting for the next poll.
      onGrowing: () => this.after(0, () => this.#measureDisk()),
    });
    this.snapshots = new SimulatedSnapshots(this, options, this.store, this.archive);
    this.host = this.#createHost(clock);
    this.#readBarrier = new ReadBarrier(this.host);
  }

  get sources(): JournalSources {
    const { applyLoop, log, timers } = this.host;
    return { state: applyLoop.state, log, archive: this.archive, timers };
  }

  /** Checks this server's jobs against the reference models. */
  checkJobs(): void {
    const { states, appliedIndex, isMidEntry } = this.host.applyLoop.state;
    if (isMidEntry) return;
    this.#options.env.checker.stateChecker.checkJobs(this.#options.id, states, appliedIndex);
  }

  checkDivergence(): void {
    this.#options.owner.planted.checkStep({
      state: this.host.applyLoop.state,
      verdict: this.host.verifier.verdict,
      role: this.replica.role,
      durableBaseIndex: this.store.durable.base.index,
    });
  }

  start(): void {
    const { id, env } = this.#options;
    env.flushPromises();
    startArchive(this.archive).catch(({ message }: Error) => env.fail(`${id}: ${message}`));
    this.host.start((effects, runEffect) => this.#runEffects(effects, runEffect));
    if (this.#options.owner.diskSpace !== undefined) this.#pollDisk();
  }

  #pollDisk(): void {
    this.#measureDisk();
    this.after(diskPollIntervalMs, () => this.#pollDisk());
  }

  #measureDisk(): void {
    const { id, disk, env, owner } = this.#options;
    if (owner.diskSpace === undefined) return;
    const { entries } = this.store.durable;
    if (owner.diskSpace.isOverfilled(disk, entries)) env.fail(`${id} has overfilled its disk`);
    this.host.host.dispatch(owner.diskSpace.measure(disk, entries));
  }

  /** Ends the process. Only the first `survivingWriteCount` pending writes reach the disk. */
  end(survivingWriteCount: number): void {
    this.hasExited = true;
    this.#countIfMidEntry('crash');
    this.#options.disk.log = this.store.crash(survivingWriteCount);
    this.host.stop().catch(() => undefined);
    for (const listener of this.#exitListeners) listener();
  }

  onExit(listener: () => void): void {
    this.#exitListeners.push(listener);
  }

  /**
   * Schedules a crash between two effects of the next consensus step, ignoring steps that only send
   * messages or log. `crashPointFraction`, in [0, 1), selects the crash point; undefined cancels
   * it.
   */
  scheduleCrash(crashPointFraction: number | undefined): void {
    this.#crashPointFraction = crashPointFraction;
  }

  resume(): void {
    this.isPaused = false;
    const deferredTasks = this.#deferredTasks;
    this.#deferredTasks = [];
    for (const callback of deferredTasks) callback();
  }

  /**
   * Runs a callback in this process. Defers it during a pause or stall, and drops it after exit.
   */
  runIfAlive(run: () => void): void {
    const { now, queue } = this.#options.env;
    if (this.hasExited) return;
    // Any event may resolve the promise of a pending query.
    if (this.#pendingQueryCount > 0) this.#options.env.flushPromises();
    if (this.isPaused) this.#deferredTasks.push(() => this.runIfAlive(run));
    else if (now() < this.#busyUntilMs) queue.push(this.#busyUntilMs, () => this.runIfAlive(run));
    else run();
  }

  /** Starts a read. Fails the run if a bounded-staleness read gets no response within its bound. */
  read<T>(consistency: ConsistencyOptions, readState: () => T, reply: ReadCallback<T>): void {
    let isAnswered = false;
    this.#countIfMidEntry('read');
    this.#readBarrier.read<T>(consistency, readState, answer => {
      isAnswered = true;
      if ('value' in answer) this.#options.owner.planted.checkServed('a read');
      reply(answer);
    });
    if (consistency.consistency !== 'bounded' || isAnswered) return;
    // Wait twice the staleness limit on the server's own timer, to allow for pauses and drift.
    this.after(2 * consistency.maxStalenessMs + 1, () => {
      const { id, env } = this.#options;
      if (!isAnswered) env.fail(`${id} did not respond to a bounded-staleness read in time`);
    });
  }

  /** Runs a client query and passes the reply to the callback, unless the process exits first. */
  query(
    { name, query, readOptions: consistency }: QueryRequest,
    onReply: (reply: QueryReply<QueryName>) => void,
  ): void {
    const { env, id } = this.#options;
    this.#pendingQueryCount += 1;
    this.#countIfMidEntry('query');
    env.flushPromises();
    this.host.queries
      .run(name as QueryName, query as QueryFields<QueryName>, consistency)
      .then(reply => {
        this.#pendingQueryCount -= 1;
        if (!this.hasExited) onReply(reply);
      })
      .catch((error: Error) => env.fail(`${id}: ${error.message}`));
  }

  after(delayMs: number, run: () => void): void {
    const { now, queue } = this.#options.env;
    queue.push(now() + delayMs, () => this.runIfAlive(run));
  }

  /** Resolves after `delayMs`, or never if the process has exited by then. */
  resolveAfter<T>(delayMs: number, value: () => T): Promise<T> {
    return new Promise(resolve =>
      this.after(delayMs, () => {
        this.#options.env.flushPromises();
        resolve(value());
      }),
    );
  }

  /** Simulates an event-loop stall: the clock advances, but the process handles no events. */
  stall(durationMs: number): void {
    this.#busyUntilMs = this.now() + durationMs;
  }

  /** Runs the callback when the current stall ends, or immediately if there is none. */
  afterStall(run: () => void): void {
    const delayMs = this.now() - this.#options.env.now();
    if (delayMs > 0) this.after(delayMs, run);
    else run();
  }

  /** The global time, or the end of the current stall. */
  now(): number {
    return Math.max(this.#options.env.now(), this.#busyUntilMs);
  }

  #createHost(clock: Clock): CreatedHost {
    const { id, disk, env, owner, commandLevel } = this.#options;
    const { workload } = env.options;
    const pageChecker = new PageCacheChecker(id, env);
    return createHost({
      replica: this.replica,
      state: disk.load(commandLevel, env.quota?.getUsage),
      machines: this.#options.machines,
      // Simulated time does not pass while code runs.
      codeLimits: { callMs: 1, migrationMs: 1, runWithin: runToEnd },
      snapshot: { position: disk.snapshotPosition, sizeBytes: 0 },
      clock,
      timers: this.#createTimers(),
      // In the simulation, every cron pattern fires every 100 ms, so that short runs test
      // schedules.
      calendar: { next: (_pattern, _timezone, afterMs) => 100 * Math.floor(afterMs / 100 + 1) },
      hashing: {
        createHash: () => createHash('sha256'),
        periodMinMs: env.options.timings.electionTimeoutMs,
      },
      log: new SimulatedLog(this.store, {
        lifetime: this,
        disk,
        random: this.#extraRandom,
        env,
        owner,
      }),
      metadata: this.#createMetadataWriter(),
      archive: this.archive,
      snapshotStore: this.snapshots,
      outbox: {
        send: message => {
          owner.onSend(message);
          env.network.send(this.now(), message);
        },
      },
      observer: {
        applied: (entry, items) => {
          const { index } = entry;
          this.stall(owner.slowness.applyMs);
          env.applied?.(id, entry, items, this.host.applyLoop.state);
          env.checker.checkApply(id, index, items);
          env.checker.losses?.checkApplied(this.host.applyLoop.state, env.coverage);
          pageChecker.checkApplied(this.host);
          countResults(items, env.coverage);
          if (workload.hasJobs && index % entriesPerJobCheck === 0) this.checkJobs();
        },
        skippedTo: () => {
          pageChecker.checkEmpty(this.host);
          owner.planted.onSnapshotInstalled(this.host.applyLoop.state);
        },
        onEvent: event => this.#recordEvent(event),
        snapshotSaved: () => env.coverage.increment('snapshot saved'),
        retentionFailed: ({ message }) => {
          env.coverage.increment('journal purge postponed');
          env.trace?.(`${id} cannot purge: ${message}`);
        },
        journalRepairReported: (level, text) => {
          env.coverage.increment(`journal entries ${level === 'info' ? 'restored' : 'missing'}`);
          env.trace?.(`${id} ${text}`);
        },
        snapshotFailed: error => this.#onSnapshotFailed(error),
      },
      listener: {
        onConfig: () => undefined,
        onRemoved: () => owner.removed(),
        onHalt: reason => owner.halted(reason),
        onMetadataFailure: error =>
          env.fail(`${id} failed to persist its metadata: ${error.message}`),
      },
      limits: createHostLimits(env.options),
      retention: owner.journalLimits,
      isDiskFull: () =>
        owner.diskSpace !== undefined && this.replica.ownFact.diskRoom?.roomBytes === 0,
    });
  }

  #createMetadataWriter(): MetadataWriter {
    const { disk, owner } = this.#options;
    const update: MetadataWriter['update'] = patch => {
      disk.update(patch);
      this.stall(2 * owner.slowness.syncMs);
    };
    return {
      update,
      persistVote: (term, vote) => update({ term, vote }),
      persistConfig: config => update({ config }),
      saveCommit: committed => Promise.resolve(disk.update({ committed })),
    };
  }

  #shouldPauseEntry(): boolean {
    const isPausingSeed = this.#options.env.options.seed % seedsPerPausingSeed === 0;
    return this.appliesSlowly || (isPausingSeed && this.#entryRandom.chance(entryPauseProbability));
  }

  #drawYieldMs(): number {
    if (!this.host.applyLoop.state.isMidEntry) return 0.1 * this.#extraRandom.next();
    const { heartbeatIntervalMs } = this.replica.timings;
    return entryPauseMaxHeartbeats * heartbeatIntervalMs * this.#entryRandom.next();
  }

  #countIfMidEntry(event: 'crash' | 'read' | 'query'): void {
    if (this.host.applyLoop.state.isMidEntry)
      this.#options.env.coverage.increment(`${event} in the middle of an entry`);
  }

  #onSnapshotFailed(error: Error): void {
    const { env, id } = this.#options;
    // This is expected when a snapshot from a peer replaced the log during the save.
    if (error instanceof LogCompactedError)
      env.coverage.increment('snapshot superseded during save');
    else if (isOutOfSpace(error)) env.coverage.increment('compaction out of space');
    else env.fail(`${id} failed to save a snapshot: ${error.message}`);
  }

  #runEffects(effects: readonly Effect[], runEffect: (effect: Effect) => void): void {
    this.#options.owner.beforeEffects();
    this.#options.env.checker.hashes.check(this.#options.id, this.host.verifier);
    const crashIndex = this.#pickCrashPoint(effects);
    for (const [index, effect] of effects.entries()) {
      if (index === crashIndex) break;
      if (!untracedEffects.has(effect.type)) {
        this.#recordEvent(effect.type === 'answered' ? effect.result : effect);
      }
      // A repair waits for a promise before it starts its download.
      if ('replacesThrough' in effect) this.#options.env.flushPromises();
      runEffect(effect);
    }
    this.stall(this.#options.owner.slowness.stepMs);
    this.#options.owner.afterEffects(crashIndex !== undefined);
  }

  #pickCrashPoint(effects: readonly Effect[]): number | undefined {
    const hasOnlySends = effects.every(({ type }) => type === 'send' || type === 'tell');
    if (this.#crashPointFraction === undefined || hasOnlySends) return undefined;
    return Math.floor(this.#crashPointFraction * (effects.length + 1));
  }

  #recordEvent(event: { readonly type: string }): void {
    const { coverage, trace } = this.#options.env;
    const reason = 'reason' in event ? `: ${event.reason}` : '';
    coverage.increment(`${event.type}${reason}`);
    trace?.(`${this.#options.id} ${JSON.stringify(event)}`);
  }

  #createClock(): Clock {
    const { clock } = this.#options;
    return {
      monotonicNow: () => clock.at(this.now()),
      wallNow: () => clock.wallAt(this.now()),
    };
  }

  #createTimers(): Timers {
    const { clock, owner, env } = this.#options;
    return createTimers(this, {
      clock,
      random: this.#extraRandom,
      // The passes of retention and of the space reclaimer start from a timer's promise.
      beforeTimer: () => (owner.diskSpace ?? env.options.storage) && env.flushPromises(),
      drawYieldMs: () => this.#drawYieldMs(),
      shouldPauseEntry: () => this.#shouldPauseEntry(),
    });
  }
}

function runToEnd(_limitMs: number, run: () => void): boolean {
  run();
  return true;
}
