import type { NodeId } from '../../common/types.ts';
import type { Replica } from '../../consensus/state/replica.ts';
import type { Effect, Entry, Message } from '../../consensus/state/types.ts';
import type { Archive, Clock, Timers } from '../../host/core/environment.ts';
import { LogCut } from '../../host/core/journal-reader.ts';
import { type ConsistencyDemand, ReadGate, type Reply } from '../../host/core/read-barrier.ts';
import { type CreatedHost, createHost } from '../../host/create-host.ts';
import type { QueryReply } from '../../host/queries.ts';
import { type JobsState, jobsSlot, usualBytesMax } from '../../machines/jobs/state.ts';
import { usualLimits } from '../../machines/kv/state.ts';
import type { QueryFields, QueryName } from '../../machines/runtime/registry.ts';
import { MemoryStore } from '../../storage/log/memory-store.ts';
import type { SimulatedClock } from '../core/clock.ts';
import { settingsAt } from '../core/options.ts';
import { mix, Random } from '../core/random.ts';
import type { SimulatedDisk } from './disk.ts';
import type { Life, Surroundings } from './environment.ts';
import { SimulatedLog } from './log.ts';
import type { Asked } from './replies.ts';
import { SimulatedSnapshots } from './snapshots.ts';

export type ProcessOptions = {
  readonly id: NodeId;
  readonly life: number;
  readonly disk: SimulatedDisk;
  readonly clock: SimulatedClock;
  readonly random: Random;
  readonly around: Surroundings;
  readonly listed: readonly NodeId[];
  readonly owner: ProcessOwner;
  /** The highest feature level that this server version supports. */
  readonly commandLevel: number;
};

export type ProcessOwner = {
  /** Called before the effects of a step run. */
  turning(): void;
  /** Called after the effects of a step have run or a simulated power loss has interrupted them. */
  turned(wasInterrupted: boolean): void;
  appended(entries: readonly Entry[]): void;
  said(message: Message): void;
  removed(): void;
  halted(reason: string): void;
};

/** Assumed entry size, used to convert the snapshot interval from entries to bytes. */
const entryBytes = 150;
/** The number of entries between checks of the job table, which are slow. */
const entriesPerLook = 16;
/** Possible numbers of entries to apply before yielding. The real server uses a time limit. */
const sliceLengths = [1, 3, 1000] as const;
const effectsOfNoNote = new Set<Effect['type']>([
  ...(['send', 'tell', 'append', 'truncate', 'resetLog', 'apply', 'persistVote'] as const),
  ...(['persistConfig', 'fetchSnapshot', 'loadSnapshot', 'removed', 'halt'] as const),
]);

/**
 * One server process, from start to exit. Runs the production host code on a simulated clock,
 * timers, disk and network. No callback runs while the process is paused or after it exits.
 */
export class SimulatedProcess implements Life {
  readonly replica: Replica;
  readonly store: MemoryStore;
  readonly host: CreatedHost;
  isPaused = false;
  isOver = false;
  readonly #gate: ReadGate;
  readonly #options: ProcessOptions;
  /** A separate random stream, so that these choices do not affect the main stream of a seed. */
  readonly #later: Random;
  #missed: (() => void)[] = [];
  /** The process is stalled and handles no events until this time. */
  #busyUntilMs = 0;
  #crashAfter: number | undefined;
  /** The number of queries in flight. */
  #askedCount = 0;

  constructor(options: ProcessOptions) {
    const { id, life, disk, random, around, listed, commandLevel } = options;
    this.#options = options;
    this.#later = new Random(mix(around.options.seed, 10, Number(id.slice(1)), life));
    this.store = new MemoryStore(
      {
        // Delay the notification, so that the log may be truncated before the host receives it.
        persisted: (logGeneration, index) =>
          this.after(random.moment(20), () =>
            this.host.host.dispatch({ type: 'persisted', logGeneration, index }),
          ),
        failed: error => {
          throw error;
        },
      },
      disk.recover(),
    );
    const settings = settingsAt(around.options, id, life);
    const seed = random.below(2 ** 31);
    const clock = this.#clock();
    const now = clock.monotonicNow();
    this.replica = disk.boot(listed, settings, { seed, now, commandLevel });
    this.host = this.#createHost(clock);
    this.#gate = new ReadGate(this.host);
  }

  get archive(): Archive {
    return this.#options.disk.archive;
  }

  /** Checks this server's job table against the reference model. */
  judgeJobs(): void {
    const { states, appliedIndex } = this.host.applyLoop.state;
    const { table } = states[jobsSlot.name] as JobsState;
    this.#options.around.oracle.chronicle.judgeJobs(this.#options.id, table, appliedIndex);
  }

  start(): void {
    this.host.start((effects, runEffect) => this.#runTurn(effects, runEffect));
  }

  /** Ends the process. Only the first `surviving` pending writes reach the disk. */
  end(surviving: number): void {
    this.isOver = true;
    this.#options.disk.log = this.store.crash(surviving);
    this.host.stop().catch(() => undefined);
  }

  /**
   * Crashes the process partway through the next step that does more than send messages or log.
   * `chance`, in [0, 1), selects the crash point; undefined cancels the crash.
   */
  crashSoon(chance: number | undefined): void {
    this.#crashAfter = chance;
  }

  resume(): void {
    this.isPaused = false;
    const missed = this.#missed;
    this.#missed = [];
    for (const hear of missed) hear();
  }

  /**
   * Runs a callback in this process. Defers it during a pause or stall, and drops it after exit.
   */
  live(run: () => void): void {
    const { now, queue } = this.#options.around;
    if (this.isOver) return;
    // Any event may resolve the promise of a pending query.
    if (this.#askedCount > 0) this.#options.around.awaitRest();
    if (this.isPaused) this.#missed.push(() => this.live(run));
    else if (now() < this.#busyUntilMs) queue.push(this.#busyUntilMs, () => this.live(run));
    else run();
  }

  /** Starts a read. Fails the run if a bounded-staleness read gets no response within its bound. */
  read<T>(demand: ConsistencyDemand, look: () => T, reply: Reply<T>): void {
    let isAnswered = false;
    this.#gate.read<T>(demand, look, answer => {
      isAnswered = true;
      reply(answer);
    });
    if (demand.consistency !== 'bounded' || isAnswered) return;
    // Use a process timer and twice the bound, to allow for pauses and a slow clock.
    this.after(2 * demand.maxStalenessMs + 1, () => {
      const { id, around } = this.#options;
      if (!isAnswered) around.fail(`${id} did not respond to a bounded-staleness read in time`);
    });
  }

  /** Runs a client query and passes the reply to the callback, unless the process exits first. */
  ask({ name, query, demand }: Asked, tell: (reply: QueryReply<QueryName>) => void): void {
    const { around, id } = this.#options;
    this.#askedCount += 1;
    around.awaitRest();
    this.host.queries
      .ask(name as QueryName, query as QueryFields<QueryName>, demand)
      .then(reply => {
        this.#askedCount -= 1;
        if (!this.isOver) tell(reply);
      })
      .catch((error: Error) => around.fail(`${id}: ${error.message}`));
  }

  after(delayMs: number, run: () => void): void {
    const { now, queue } = this.#options.around;
    queue.push(now() + delayMs, () => this.live(run));
  }

  /** Resolves after `delayMs`, or never if the process has exited by then. */
  resolveAfter<T>(delayMs: number, value: () => T): Promise<T> {
    return new Promise(resolve =>
      this.after(delayMs, () => {
        this.#options.around.awaitRest();
        resolve(value());
      }),
    );
  }

  /** Simulates an event-loop stall: the clock advances, but the process handles no events. */
  stall(durationMs: number): void {
    this.#busyUntilMs = this.#now() + durationMs;
  }

  /** Runs the callback when the current stall ends, or immediately if there is none. */
  afterStall(run: () => void): void {
    const delayMs = this.#now() - this.#options.around.now();
    if (delayMs > 0) this.after(delayMs, run);
    else run();
  }

  #now(): number {
    return Math.max(this.#options.around.now(), this.#busyUntilMs);
  }

  #createHost(clock: Clock): CreatedHost {
    const { id, disk, around, owner, commandLevel } = this.#options;
    const { snapshotInterval, workload } = around.options;
    return createHost({
      replica: this.replica,
      state: disk.load(commandLevel),
      snapshot: { position: disk.snapshotPosition, sizeBytes: 0 },
      clock,
      timers: this.#timers(),
      // Every cron pattern fires ten times a second.
      calendar: { next: (_pattern, _timezone, afterMs) => 100 * Math.floor(afterMs / 100 + 1) },
      log: new SimulatedLog(this.store, { life: this, disk, random: this.#later, around, owner }),
      metadata: disk,
      archive: disk.archive,
      snapshotStore: new SimulatedSnapshots(this, this.#options),
      outbox: {
        send: message => {
          owner.said(message);
          around.network.send(this.#now(), message);
        },
      },
      observer: {
        applied: ({ index }, items) => {
          around.oracle.applied(id, index, items);
          if (workload.hasJobs && index % entriesPerLook === 0) this.judgeJobs();
        },
        skippedTo: () => undefined,
        told: event => this.#note(event),
        snapshotSaved: () => around.marks.note('snapshot saved'),
        snapshotFailed: error => this.#snapshotFailed(error),
      },
      listener: {
        onConfig: () => undefined,
        onRemoved: () => owner.removed(),
        onHalt: reason => owner.halted(reason),
        onMetadataFailure: error =>
          around.fail(`${id} failed to persist its metadata: ${error.message}`),
      },
      limits: {
        snapshotIntervalBytes:
          snapshotInterval === 0 ? Number.POSITIVE_INFINITY : snapshotInterval * entryBytes,
        idempotencyMaxBytes: workload.idempotencyMaxBytes,
        history: { ...usualLimits, setsMax: workload.historySetsMax },
        jobsMaxBytes: usualBytesMax,
      },
      retention: { maxBytes: undefined, maxAgeMs: undefined },
    });
  }

  #snapshotFailed(error: Error): void {
    const { around, id } = this.#options;
    // This is expected when a snapshot from a peer replaced the log during the save.
    if (error instanceof LogCut) around.marks.note('snapshot superseded during save');
    else around.fail(`${id} failed to save a snapshot: ${error.message}`);
  }

  #runTurn(effects: readonly Effect[], runEffect: (effect: Effect) => void): void {
    this.#options.owner.turning();
    const interruptedAt = this.#interruption(effects);
    for (const [place, effect] of effects.entries()) {
      if (place === interruptedAt) break;
      if (!effectsOfNoNote.has(effect.type)) {
        this.#note(effect.type === 'answered' ? effect.answer : effect);
      }
      runEffect(effect);
    }
    this.#options.owner.turned(interruptedAt !== undefined);
  }

  #interruption(effects: readonly Effect[]): number | undefined {
    const isUnremarkable = effects.every(({ type }) => type === 'send' || type === 'tell');
    if (this.#crashAfter === undefined || isUnremarkable) return undefined;
    return Math.floor(this.#crashAfter * (effects.length + 1));
  }

  #note(what: { readonly type: string }): void {
    const { marks, trace } = this.#options.around;
    const reason = 'reason' in what ? `: ${what.reason}` : '';
    marks.note(`${what.type}${reason}`);
    trace?.(`${this.#options.id} ${JSON.stringify(what)}`);
  }

  #clock(): Clock {
    const { clock } = this.#options;
    return {
      monotonicNow: () => clock.at(this.#now()),
      wallNow: () => clock.wallAt(this.#now()),
    };
  }

  #timers(): Timers {
    const { clock } = this.#options;
    return {
      after: (delayMs, run) => {
        let isWanted = true;
        this.after(Math.max(0.01, clock.trueDuration(delayMs)), () => {
          if (isWanted) run();
        });
        return () => {
          isWanted = false;
        };
      },
      turnOfTheOthers: () => this.resolveAfter(0.1 * this.#later.next(), () => undefined),
      slice: () => {
        let left: number = this.#later.pick(sliceLengths);
        return () => {
          left -= 1;
          return left <= 0;
        };
      },
    };
  }
}
