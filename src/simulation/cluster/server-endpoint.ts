import type { ByteString } from '../../common/codec/byte-string.ts';
import type { NodeId } from '../../common/types.ts';
import {
  type AdmissionRejection,
  checkAdmission,
  checkDiskSpace,
} from '../../host/core/admission.ts';
import { MachineWatch, type Watcher, type WatchLimits } from '../../host/core/machine-watch.ts';
import type { ConsistencyOptions } from '../../host/core/read-barrier.ts';
import { rejectIfDiverged } from '../../host/core/rejection.ts';
import type { DispatcherConnection } from '../../host/jobs/claim-connection.ts';
import { type EntryPage, type PageRequest, readPage } from '../../host/journal/journal-page.ts';
import {
  findCommittedStart,
  getJournal,
  UnreadableJournalError,
} from '../../host/journal/journal-reader.ts';
import { proposeWrites } from '../../host/write-path.ts';
import { QueryRefused } from '../../machines/contract/machine.ts';
import { type Command, decodeCommand } from '../../machines/runtime/command.ts';
import { executeQuery } from '../../machines/runtime/query.ts';
import type { WatchChange, WatchFilter } from '../../machines/runtime/registry.ts';
import { toSessionId } from '../../machines/runtime/retries/session-ids.ts';
import type { HistoricalRead, ObservedRead } from '../checkers/state-checker.ts';
import { createKeyQuery } from '../core/key-query.ts';
import type { Random } from '../core/random.ts';
import type { Environment } from './environment.ts';
import type { SimulatedProcess } from './process.ts';
import type {
  ClaimedJobs,
  ClaimListener,
  KeyReadResult,
  ProposalOutcome,
  QueryRequest,
  QuerySuccess,
  WatchStream,
} from './replies.ts';

/**
 * The probability of injecting an event-loop stall during a lease read. It is low so that the
 * server still gets other work done.
 */
const readStallProbability = 0.02;

/** Watch size limits, kept tiny so that simulated watches reach them. */
const watchLimits: WatchLimits = { messageMaxBytes: 40, backlogMaxBytes: 60 };

/** The part of a simulated server that its endpoint uses. */
type EndpointServer = {
  readonly id: NodeId;
  readonly processName: string;
  readonly process: SimulatedProcess | undefined;
};

type SubmittedWrite = {
  readonly session: number;
  readonly sequence: number;
  /** Passes the claim requests that travel with the write to the server that received it. */
  readonly sendClaims?: ((server: NodeId) => void) | undefined;
};

/** The API of a simulated server for the workloads that bypass the RPC layer. */
export class ServerEndpoint {
  readonly #server: EndpointServer;
  readonly #env: Environment;
  /**
   * Random generators. `long` picks the reads that stall, and `unseen` picks the commands that
   * bypass admission control.
   */
  readonly #randoms: { readonly long: Random; readonly unseen: Random };

  constructor(
    server: EndpointServer,
    env: Environment,
    randoms: { readonly long: Random; readonly unseen: Random },
  ) {
    this.#server = server;
    this.#env = env;
    this.#randoms = randoms;
  }

  /** Opens a client session. */
  openSession(payload: Uint8Array, respond: (respond: ProposalOutcome) => void): void {
    this.#receiveWrite(({ host: { requests, applyLoop }, replica }) => {
      const respondRefused = (): void => respond({ type: 'refused', leader: replica.leader });
      requests.propose([payload], proposalResult => {
        if (proposalResult.type !== 'appended') return respondRefused();
        const { index } = proposalResult.position;
        return requests.appliedAt(proposalResult.position, isApplied =>
          isApplied
            ? respond({ type: 'opened', session: toSessionId(applyLoop.state, index) })
            : respondRefused(),
        );
      });
    });
  }

  /** Submits one transaction of a session and reports its outcome. */
  submit(
    { session, sequence, sendClaims }: SubmittedWrite,
    payload: Uint8Array,
    respond: (respond: ProposalOutcome) => void,
  ): void {
    this.#receiveWrite(({ host, replica }) => {
      const finishRequest = (outcome: ProposalOutcome): void => {
        unsubscribe();
        respond(outcome);
      };
      const respondRefused = (): void => finishRequest({ type: 'refused', leader: replica.leader });
      const unsubscribe = host.requests.subscribe(session, {
        acknowledged: ack =>
          ack.sequence === sequence && finishRequest({ type: 'acknowledged', ack }),
        ended: respondRefused,
      });
      const command = decodeCommand(payload);
      const reason = this.#checkAdmission(command, payload.length);
      const propose = (): void => {
        if (reason !== undefined) finishRequest({ type: 'notAdmitted', reason });
        else
          proposeWrites(
            host,
            [payload],
            [command],
            ({ type }) => type === 'appended' || respondRefused(),
          );
      };
      if (sendClaims === undefined) return propose();
      return host.dispatcher.batch(() => {
        sendClaims(this.#server.id);
        propose();
      });
    });
  }

  /**
   * Runs admission control and returns the rejection reason. Sometimes ignores a full idempotency
   * table, to simulate the table filling up while the command is in flight.
   */
  #checkAdmission(command: Command, sizeBytes: number): AdmissionRejection['reason'] | undefined {
    const process = this.#server.process;
    if (process === undefined || command.type !== 'transact') return undefined;
    const isBypassed = this.#randoms.unseen.chance(0.5);
    const { reason } =
      checkAdmission(process.host, [command]) ??
      checkDiskSpace(process.host, [command], sizeBytes) ??
      {};
    return reason === 'idempotencyFull' && isBypassed ? undefined : reason;
  }

  /** Connects to the job dispatcher. Returns undefined unless this server is a running leader. */
  connectDispatcher(listener: ClaimListener): DispatcherConnection | undefined {
    const process = this.#dial();
    if (process === undefined || process.isPaused || process.replica.role !== 'leader') {
      return undefined;
    }
    const { dispatcher } = process.host;
    const connection = dispatcher.open({
      claimed: id => listener.onClaimed(id, this.#readClaimedJobs(process, id)),
      empty: id => listener.onClaimed(id, []),
      ended: () => listener.ended(),
    });
    return {
      claim: (claim, hints) => process.runIfAlive(() => connection.claim(claim, hints)),
      stopWaiting: id => process.runIfAlive(() => connection.stopWaiting(id)),
      close: () => process.runIfAlive(() => connection.close()),
    };
  }

  /** Reads the jobs of a claim as the real server does, and checks them against the model. */
  #readClaimedJobs({ host: { applyLoop, queries } }: SimulatedProcess, claim: string): ClaimedJobs {
    const { states, appliedIndex: index } = applyLoop.state;
    const answer = executeQuery(states, 'jobs.claimed', { claim }, queries.view());
    const { stateChecker } = this.#env.checker;
    const observation = { answer, index, processName: this.#server.processName };
    stateChecker.checkQuery(
      'jobs.claimed',
      { claim },
      observation,
      stateChecker.lastReadIndex(observation.processName),
    );
    return answer.jobs;
  }

  /** Runs a state machine query. The callback receives undefined if the server rejects it. */
  query(request: QueryRequest, onResult: (result: QuerySuccess | undefined) => void): void {
    this.#receive(process => {
      const fromMs = this.#env.now();
      process.query(request, reply =>
        onResult(reply.answer && { answer: reply.answer, index: reply.index, fromMs }),
      );
    });
  }

  /** Reads one key. The callback receives undefined if the server rejects the read. */
  read(
    consistency: ConsistencyOptions,
    key: ByteString,
    respond: (result: KeyReadResult | undefined) => void,
  ): void {
    this.#receive(process => {
      const read = (): ObservedRead => {
        const result = this.#readKey(process, key);
        // The leader lease must still be valid when the read finishes, however long it takes.
        if (consistency.consistency === 'lease') this.#maybeStall(process);
        return result;
      };
      process.read(consistency, read, reply => {
        const answeredAtMs = this.#env.now();
        process.afterStall(() =>
          respond(
            'refused' in reply
              ? undefined
              : { ...reply.value, guarantee: reply.guarantee, answeredAtMs },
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
    const process = this.#dial();
    if (process === undefined || process.isPaused) return undefined;
    const { requests, applyLoop, queries } = process.host;
    let isStopped = false;
    // A paused process runs this later, when the watcher may have moved to another server.
    const advance = (): void => process.runIfAlive(() => isStopped || watch.advance());
    const machine = {
      state: applyLoop.state,
      view: () => queries.view(),
      encode: (change: WatchChange<'keys'>) => change,
      continueLater: () => void process.host.timers.after(0, advance),
    };
    const request = { name: 'keys', filter, after } as const;
    const watch = new MachineWatch(watcher, machine, request, watchLimits);
    const unsubscribe = requests.onAdvance(() => watch.advance());
    const stopAwaiting = requests.awaitCommits();
    watch.ping();
    watch.advance();
    return {
      drained: advance,
      stop: () => {
        isStopped = true;
        process.runIfAlive(stopAwaiting);
        unsubscribe();
      },
    };
  }

  /** Reads journal entries from the archive or the log. */
  readJournal(
    request: Omit<PageRequest, 'throughSeq'>,
    respond: (page: EntryPage, appliedIndex: number) => void,
  ): void {
    this.#receive(process => {
      const { applyLoop } = process.host;
      // The repair of a diverged server replaces its archive, and its reads are refused meanwhile.
      const isServing = (): boolean =>
        !process.hasExited && rejectIfDiverged(process.host) === undefined;
      if (!isServing()) return;
      this.#env.flushPromises();
      const range = { ...request, throughSeq: getJournal(applyLoop.state).lastSeq };
      const [{ appliedIndex }, archivedSeq] = [applyLoop.state, process.archive.lastSeq];
      readPage(process.sources, range)
        .then(page => respond(page, appliedIndex))
        .catch((error: Error) => {
          // After a start, the files can have holes of trims that the state has yet to apply again.
          const isAhead = (process.archive.holesState?.index ?? 0) > appliedIndex;
          // A download can replace the log during the read, without the entries trimmed since.
          const isOvertaken = (seq: number): boolean =>
            seq > archivedSeq && seq < findCommittedStart(process.sources);
          if (error instanceof UnreadableJournalError && (isAhead || isOvertaken(error.seq)))
            return;
          if (isServing()) this.#env.fail(`${this.#server.id}: ${error.message}`);
        });
    });
  }

  #readKey({ host }: SimulatedProcess, key: ByteString): ObservedRead {
    const { state } = host.applyLoop;
    const query = createKeyQuery(key, 0);
    const { items } = executeQuery(state.states, 'keys.range', query, host.queries.view());
    const { lastSeq } = getJournal(state);
    const index = state.appliedIndex;
    return { key, value: items[0]?.value, index, lastSeq, processName: this.#server.processName };
  }

  /** Reads a key at an earlier revision. Returns undefined if the server is down or paused. */
  readAtRevision(key: ByteString, revision: number): HistoricalRead | undefined {
    const process = this.#dial();
    if (process === undefined || process.isPaused) return undefined;
    const { applyLoop, queries } = process.host;
    const { states, appliedIndex: index } = applyLoop.state;
    const request = { key, revision, index };
    try {
      const query = createKeyQuery(key, revision);
      const { items } = executeQuery(states, 'keys.range', query, queries.view());
      return { ...request, rejectionReason: undefined, items };
    } catch (error) {
      if (!(error instanceof QueryRefused)) throw error;
      return { ...request, rejectionReason: error.reason, items: [] };
    }
  }

  #maybeStall(process: SimulatedProcess): void {
    if (this.#env.network.isStable || !this.#randoms.long.chance(readStallProbability)) return;
    this.#env.coverage.increment('stalled during a read');
    process.stall(this.#randoms.long.between(0, process.replica.timings.leaseMs));
  }

  /** Returns the server's process, unless it is down or its port is closed. */
  #dial(): SimulatedProcess | undefined {
    return this.#env.network.canClientDial(this.#server.id) ? this.#server.process : undefined;
  }

  #receive(run: (process: SimulatedProcess) => void): void {
    const process = this.#dial();
    process?.runIfAlive(() => run(process));
  }

  #receiveWrite(run: (process: SimulatedProcess) => void): void {
    if (this.#env.network.canClientWrite(this.#server.id)) this.#receive(run);
  }
}
