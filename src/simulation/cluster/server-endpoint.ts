import type { ByteString } from '../../common/codec/byte-string.ts';
import type { NodeId } from '../../common/types.ts';
import { type NotAdmitted, notAdmitted } from '../../host/core/admission.ts';
import { type JournalEntry, journalOf, readJournal } from '../../host/core/journal-reader.ts';
import { MachineWatch, type Watcher, type WatchLimits } from '../../host/core/machine-watch.ts';
import type { AckSubscriber } from '../../host/core/pending-requests.ts';
import type { ConsistencyDemand } from '../../host/core/read-barrier.ts';
import type { Desk } from '../../host/jobs/dispatcher.ts';
import { QueryRefused } from '../../machines/contract/machine.ts';
import { type Command, decodeCommand } from '../../machines/runtime/command.ts';
import { answerQuery } from '../../machines/runtime/query.ts';
import type { WatchChange, WatchFilter } from '../../machines/runtime/registry.ts';
import type { Shown, ShownPast } from '../checkers/state-checker.ts';
import { queryOfKey } from '../core/query-of-key.ts';
import type { Random } from '../core/random.ts';
import type { Surroundings } from './environment.ts';
import type { SimulatedProcess } from './process.ts';
import type {
  Asked,
  HandedJobs,
  HandedListener,
  KeyAnswer,
  ProposalOutcome,
  QueryAnswered,
  WatchStream,
} from './replies.ts';

/** The probability that a lease read stalls the process. A higher rate would starve other work. */
const longReads = 0.02;

/** These limits are tiny so that simulated watches reach them. */
const watchLimits: WatchLimits = { messageMaxBytes: 40, backlogMaxBytes: 60 };

/** The part of a simulated server that its endpoint uses. */
type Behind = {
  readonly id: NodeId;
  readonly lifeName: string;
  readonly process: SimulatedProcess | undefined;
};

/** The client API of a simulated server. Replaces the RPC layer and calls the current process. */
export class ServerDoor {
  readonly #server: Behind;
  readonly #around: Surroundings;
  /** Random streams that select which reads stall and which commands bypass admission control. */
  readonly #draws: { readonly long: Random; readonly unseen: Random };

  constructor(
    server: Behind,
    around: Surroundings,
    draws: { readonly long: Random; readonly unseen: Random },
  ) {
    this.#server = server;
    this.#around = around;
    this.#draws = draws;
  }

  /** Opens a client session. Its ID is the index of the entry that opens it. */
  openSession(payload: Uint8Array, answer: (answer: ProposalOutcome) => void): void {
    this.#live(({ host: { requests }, replica }) => {
      const refused = (): void => answer({ type: 'refused', leader: replica.leader });
      requests.propose([payload], proposed => {
        if (proposed.type !== 'appended') return refused();
        const session = proposed.position.index;
        return requests.appliedAt(proposed.position, isApplied =>
          isApplied ? answer({ type: 'opened', session }) : refused(),
        );
      });
    });
  }

  /** Submits one transaction of a session and reports its outcome. */
  submit(
    { session, sequence }: { readonly session: number; readonly sequence: number },
    payload: Uint8Array,
    answer: (answer: ProposalOutcome) => void,
  ): void {
    this.#live(({ host: { requests, dispatcher }, replica }) => {
      const end = (what: ProposalOutcome): void => {
        unsubscribe();
        answer(what);
      };
      const refused = (): void => end({ type: 'refused', leader: replica.leader });
      const unsubscribe = requests.subscribe(session, {
        acknowledged: ack => ack.sequence === sequence && end({ type: 'acknowledged', ack }),
        ended: refused,
      });
      const command = decodeCommand(payload);
      const reason = this.#objectionTo(command);
      if (reason !== undefined) return end({ type: 'notAdmitted', reason });
      return dispatcher.propose(
        [payload],
        [command],
        ({ type }) => type === 'appended' || refused(),
      );
    });
  }

  /**
   * Proposes a command without reporting the outcome. The client retries unacknowledged commands.
   */
  propose(payload: Uint8Array): void {
    this.#live(({ host }) => {
      const command = decodeCommand(payload);
      const isTransact = command.type === 'transact';
      const { reason } = (isTransact && notAdmitted(host, [command])) || {};
      // Snapshots omit state above the cluster's feature level, so such commands must not be
      // appended.
      if (reason === 'level' || reason === 'raising') return;
      host.dispatcher.propose([payload], [command], () => undefined);
    });
  }

  /**
   * Runs admission control and returns the rejection reason. Sometimes ignores a full idempotency
   * table, to simulate the table filling up while the command is in flight.
   */
  #objectionTo(command: Command): NotAdmitted['reason'] | undefined {
    const process = this.#server.process;
    if (process === undefined || command.type !== 'transact') return undefined;
    const isUnseen = this.#draws.unseen.chance(0.5);
    const { reason } = notAdmitted(process.host, [command]) ?? {};
    return reason === 'idempotencyFull' && isUnseen ? undefined : reason;
  }

  /** Connects to the job dispatcher. Returns undefined unless this server is a running leader. */
  openDesk(listener: HandedListener): Desk | undefined {
    const process = this.#server.process;
    if (process === undefined || process.isPaused || process.replica.role !== 'leader') {
      return undefined;
    }
    const { dispatcher } = process.host;
    const desk = dispatcher.open({
      handed: id => listener.handed(id, this.#claimed(process, id)),
      empty: id => listener.handed(id, []),
      ended: () => listener.ended(),
    });
    return {
      want: taker => process.live(() => desk.want(taker)),
      settle: id => process.live(() => desk.settle(id)),
      close: () => process.live(() => desk.close()),
    };
  }

  /** Reads the jobs of a claim as the real server does, and checks them against the model. */
  #claimed({ host: { applyLoop, queries } }: SimulatedProcess, claim: string): HandedJobs {
    const { states, appliedIndex: index } = applyLoop.state;
    const answer = answerQuery(states, 'jobs.claimed', { claim }, queries.view());
    const { chronicle } = this.#around.oracle;
    const shown = { answer, index, by: this.#server.lifeName };
    chronicle.judgeAnswer('jobs.claimed', { claim }, shown, chronicle.shownBy(shown.by));
    return answer.jobs;
  }

  /** Runs a state machine query. The callback receives undefined if the server rejects it. */
  ask(asked: Asked, tell: (told: QueryAnswered | undefined) => void): void {
    this.#live(process => {
      const fromMs = this.#around.now();
      process.ask(asked, reply =>
        tell(reply.answer && { answer: reply.answer, index: reply.index, fromMs }),
      );
    });
  }

  /** Reads one key. The callback receives undefined if the server rejects the read. */
  read(
    demand: ConsistencyDemand,
    key: ByteString,
    answer: (found: KeyAnswer | undefined) => void,
  ): void {
    this.#live(process => {
      const read = (): Shown => {
        const found = this.#look(process, key);
        // The leader lease must still be valid when the read finishes, however long it takes.
        if (demand.consistency === 'lease') this.#stallSometimes(process);
        return found;
      };
      process.read(demand, read, reply => {
        const answeredAtMs = this.#around.now();
        process.afterStall(() =>
          answer(
            'refused' in reply
              ? undefined
              : { ...reply.value, warrant: reply.warrant, answeredAtMs },
          ),
        );
      });
    });
  }

  /** Opens a watch. Returns undefined if the server is down or paused. */
  watch(
    { filter, after }: { readonly filter: WatchFilter<'keys'>; readonly after: number | undefined },
    watcher: Watcher<WatchChange<'keys'>>,
  ): WatchStream | undefined {
    const process = this.#server.process;
    if (process === undefined || process.isPaused) return undefined;
    const { requests, applyLoop, queries } = process.host;
    const machine = { state: applyLoop.state, view: () => queries.view() };
    const what = { name: 'keys', filter, after } as const;
    const watch = new MachineWatch(watcher, machine, what, watchLimits);
    const unsubscribe = requests.onAdvance(() => watch.advance());
    watch.ping();
    watch.advance();
    let isStopped = false;
    return {
      // A paused process runs this later, when the watcher may have moved to another server.
      drained: () => process.live(() => isStopped || watch.advance()),
      stop: () => {
        isStopped = true;
        unsubscribe();
      },
    };
  }

  subscribe(session: number, subscriber: AckSubscriber): (() => void) | undefined {
    return this.#server.process?.host.requests.subscribe(session, subscriber);
  }

  /** Reads journal entries from the archive or the log, starting at sequence number `from`. */
  readJournal(
    from: number,
    limit: number,
    answer: (entries: readonly JournalEntry[]) => void,
  ): void {
    this.#live(process => {
      const { applyLoop, log, timers } = process.host;
      const { archive } = process;
      const sources = { state: applyLoop.state, log, archive, timers };
      this.#around.awaitRest();
      const range = { from, limit, throughSeq: journalOf(applyLoop.state).lastSeq };
      readJournal(sources, range)
        .then(answer)
        .catch((error: Error) => {
          if (!process.isOver) this.#around.fail(`${this.#server.id}: ${error.message}`);
        });
    });
  }

  #look({ host }: SimulatedProcess, key: ByteString): Shown {
    const { state } = host.applyLoop;
    const query = queryOfKey(key, 0);
    const { items } = answerQuery(state.states, 'keys.range', query, host.queries.view());
    const { lastSeq } = journalOf(state);
    const index = state.appliedIndex;
    return { key, value: items[0]?.value, index, lastSeq, by: this.#server.lifeName };
  }

  /** Reads a key at an earlier revision. Returns undefined if the server is down or paused. */
  lookBack(key: ByteString, revision: number): ShownPast | undefined {
    const process = this.#server.process;
    if (process === undefined || process.isPaused) return undefined;
    const { applyLoop, queries } = process.host;
    const { states, appliedIndex: index } = applyLoop.state;
    const asked = { key, revision, index };
    try {
      const query = queryOfKey(key, revision);
      const { items } = answerQuery(states, 'keys.range', query, queries.view());
      return { ...asked, refused: undefined, items };
    } catch (error) {
      if (!(error instanceof QueryRefused)) throw error;
      return { ...asked, refused: error.reason, items: [] };
    }
  }

  #stallSometimes(process: SimulatedProcess): void {
    if (this.#around.network.isCalm || !this.#draws.long.chance(longReads)) return;
    this.#around.marks.note('stalled during a read');
    process.stall(this.#draws.long.between(0, process.replica.timings.leaseMs));
  }

  #live(run: (process: SimulatedProcess) => void): void {
    const { process } = this.#server;
    process?.live(() => run(process));
  }
}
