import { type ClientReadableStream, type ServiceError, status } from '@grpc/grpc-js';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { RemovalReport, TailReader } from '../../common/journal-position.ts';
import { Backoff, failoverBackoff } from '../../common/platform/backoff.ts';
import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { startTimer } from '../../common/platform/response-timer.ts';
import { system } from '../../common/platform/system.ts';
import { decodeChange, encodeFilter } from '../../machines/runtime/query.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../machines/runtime/registry.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { WatchReply__Output as WatchReply } from '../../transport/generated/gossipraft/WatchReply.ts';
import { type ForwardedToken, isDenial, readAccessStatus } from '../../transport/wire/access.ts';
import { attachEntryTraces } from '../../transport/wire/entry-traces.ts';
import { requireCount } from '../../transport/wire/validate.ts';
import { decodeOrThrow } from '../connection/decode-reply.ts';
import { refusalError } from '../connection/server-calls.ts';
import type { ServerConnection } from '../connection/server-connection.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';
import { explainUnknownRequest } from '../connection/unknown-request.ts';

export type WatchSpec<Name extends WatchName> = {
  /** The state machine to watch: `keys`, `journal`, `jobs` or `services`. */
  readonly machine: Name;
  readonly token?: ForwardedToken;
  /** The server to try first. By default the watch uses the nearest ready one. */
  readonly firstServerId?: string | undefined;
  /** Selects the changes to deliver. */
  readonly filter: WatchFilter<Name>;
  /** The watch delivers the changes after this revision. Required. */
  readonly after: number;
  /** For the journal. By default, the watch ends with `forgotten` if it may lack an entry. */
  readonly reader?: TailReader | undefined;
  /** Receives the changes of complete revisions. All changes up to `through` are now delivered. */
  readonly onChanges: (changes: readonly WatchChange<Name>[], through: number) => void;
  /** Called when the watch fails permanently, for example because its revision was compacted. */
  readonly onEnd: (error: ClusterError) => void;
};

export type WatchStreamSpec<Name extends WatchName> = Omit<WatchSpec<Name>, 'after'> & {
  /** If undefined, starts at the server's current revision and reports that revision first. */
  readonly after: number | undefined;
  /** Runs before the `onChanges` of the same reply. */
  readonly onRemovals?: (report: RemovalReport) => void;
};
export type WatchControl = { close(): void; pause(): void; resume(): void };
export type OpenWatchStream = (spec: WatchStreamSpec<WatchName>) => WatchControl;

type StreamOptions<Name extends WatchName> = WatchStreamSpec<Name> & {
  readonly directory: ServerDirectory;
};

/**
 * Refusals that end a watch. Every server would refuse in the same way, so failing over would never
 * succeed.
 */
const permanentRefusals: ReadonlySet<Refused['reason']> = new Set([
  'REFUSAL_FORGOTTEN',
  'REFUSAL_INTERNAL',
  'REFUSAL_INVALID',
  'REFUSAL_TOO_LARGE',
]);
/** A server that sends nothing for this long may be partitioned, so the watch fails over. */
const idleTimeoutMs = 5000;
/** A watch stays this long on a server before it moves to a nearer one. */
const stayMs = { first: 5000, max: 160_000 };

/**
 * A watch stream with failover. If its server fails or goes silent, it resumes on the next server
 * after the last delivered revision, so no change is missed or duplicated. It returns in the same
 * way once a nearer server is ready.
 */
export class GrpcWatchStream<Name extends WatchName> {
  readonly #options: StreamOptions<Name>;
  #deliveredRevision: number | undefined;
  #reader: TailReader | undefined;
  /** The servers that this round of attempts has used. */
  #triedIds: string[] = [];
  #openedAtMs = 0;
  /** It doubles with each move, in case the nearer server cannot serve this watch. */
  #stayMs = stayMs.first;
  #stream: ClientReadableStream<WatchReply> | undefined;
  readonly #idleTimeout = new GrowingTimeout(idleTimeoutMs);
  readonly #backoff = new Backoff(failoverBackoff);
  #stopTimer: (() => void) | undefined;
  #isIdentified = false;
  #isClosed = false;
  #isPaused = false;
  /** Number of consecutive servers that turned out to belong to another cluster. */
  #wrongClusterCount = 0;
  /** Number of servers that could not read the next change from disk. */
  #unreadableCount = 0;

  constructor(options: StreamOptions<Name>) {
    this.#options = options;
    this.#deliveredRevision = options.after;
    this.#reader = options.reader;
    // Without the cluster ID, a server of another cluster with the same name could serve the watch.
    options.directory
      .identify()
      .then(() => options.directory.nearest.measureNonVoters())
      .then(
        () => {
          this.#isIdentified = true;
          this.#open();
        },
        () => this.close(),
      );
  }

  close(): void {
    this.#isClosed = true;
    this.#stopTimer?.();
    this.#stream?.cancel();
    // Drop replies that are already buffered.
    this.#stream = undefined;
  }

  /** Stops delivery until `resume`. Backpressure makes the server hold further changes. */
  pause(): void {
    this.#isPaused = true;
    this.#stopTimer?.();
    this.#stream?.pause();
  }

  resume(): void {
    if (!this.#isPaused || this.#isClosed) return;
    this.#isPaused = false;
    if (this.#stream === undefined) this.#open();
    else {
      this.#stream.resume();
      this.#resetIdleTimer();
    }
  }

  #open(): void {
    if (!this.#isIdentified) return;
    const { directory, machine, filter, token } = this.#options;
    if (this.#isClosed || this.#isPaused || directory.isClosed) return;
    const connection = this.#pickServer();
    if (connection === undefined) return;
    this.#triedIds.push(connection.id);
    this.#openedAtMs = system.now();
    const stream = connection.watch(
      machine,
      encodeFilter(machine, filter),
      this.#deliveredRevision,
      token,
      this.#reader,
    );
    this.#stream = stream;
    stream.on('data', (reply: WatchReply) => {
      if (this.#stream === stream) this.#onReply(reply);
      if (this.#stream === stream && !reply.ended) this.#moveIfFar(connection);
    });
    const onDisconnect = (): void => {
      if (this.#stream === stream) this.#failOver();
    };
    stream.on('error', (error: ServiceError) => {
      const refused = this.#stream === stream ? readAccessStatus(error) : undefined;
      if (refused !== undefined && isDenial(refused)) {
        this.close();
        return this.#options.onEnd(refusalError(refused));
      }
      if (this.#stream !== stream || !isMessageTooLarge(error)) return onDisconnect();
      this.close();
      const detail = `one revision has too many changes for this watch (${error.details})`;
      this.#options.onEnd(new ClusterError('tooMuch', `${detail}; watch a smaller range`));
    });
    stream.on('end', onDisconnect);
    this.#resetIdleTimer();
  }

  /** A round tries each server once, so that a refusal by all of them can be counted. */
  #pickServer(): ServerConnection | undefined {
    const { directory, firstServerId } = this.#options;
    const servers = [directory.get(firstServerId) ?? [], directory.nearest.list('current')].flat();
    const untried = servers.find(({ id }) => !this.#triedIds.includes(id));
    if (untried === undefined) this.#triedIds = [];
    return untried ?? servers[0];
  }

  #moveIfFar({ id }: ServerConnection): void {
    const { directory, firstServerId } = this.#options;
    if (firstServerId !== undefined || system.now() < this.#openedAtMs + this.#stayMs) return;
    if (directory.nearest.findNearerThan(id) === undefined) return;
    this.#stayMs = Math.min(stayMs.max, 2 * this.#stayMs);
    this.#triedIds = [];
    this.#unreadableCount = 0;
    this.#failOver();
  }

  #onReply(reply: WatchReply): void {
    const { changes, ended } = reply;
    this.#resetIdleTimer();
    if (ended) {
      if (!this.#isPermanentRefusal(ended)) return;
      this.close();
      this.#options.onEnd(refusalError(explainUnknownRequest(ended)));
      return;
    }
    this.#wrongClusterCount = 0;
    if (changes.length > 0) this.#unreadableCount = 0;
    const decodedReply = this.#decode(reply);
    if (decodedReply === undefined) return;
    if (reply.asOf > (this.#reader?.asOf ?? 0)) {
      this.#reader = { ...this.#reader, asOf: reply.asOf };
      this.#options.onRemovals?.(reply);
      if (this.#isClosed) return;
    }
    const previousRevision = this.#deliveredRevision ?? -1;
    if (decodedReply.through <= previousRevision && decodedReply.changes.length === 0) return;
    this.#deliveredRevision = Math.max(previousRevision, decodedReply.through);
    this.#options.onChanges(decodedReply.changes, this.#deliveredRevision);
  }

  /** Decodes a reply. If it is malformed, ends the watch and returns undefined. */
  #decode({ changes, through, entryTraces }: WatchReply) {
    const { machine } = this.#options;
    try {
      return decodeOrThrow(() => ({
        changes: attachEntryTraces(
          changes.map(change => decodeChange(machine, change)),
          entryTraces,
        ),
        through: requireCount(through, 'through'),
      }));
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.close();
      this.#options.onEnd(error);
      return undefined;
    }
  }

  /**
   * Whether a refusal ends the watch. "Wrong cluster" and "unreadable" do so only if all servers
   * report them.
   */
  #isPermanentRefusal({ reason }: Refused): boolean {
    // A server that is still catching up may not have reached the current history.
    if (reason === 'REFUSAL_WRONG_CLUSTER' || reason === 'REFUSAL_RESTORED')
      this.#wrongClusterCount += 1;
    if (reason === 'REFUSAL_UNREADABLE') this.#unreadableCount += 1;
    const { connections } = this.#options.directory;
    const refusalCount = Math.max(this.#wrongClusterCount, this.#unreadableCount);
    return permanentRefusals.has(reason) || refusalCount >= connections.length;
  }

  #resetIdleTimer(): void {
    this.#stopTimer?.();
    // A paused stream receives nothing, so silence does not indicate a failure.
    if (this.#isClosed || this.#isPaused) return;
    this.#stopTimer = startTimer(this.#idleTimeout.ms, () => {
      this.#idleTimeout.expire();
      this.#failOver();
    });
  }

  #failOver(): void {
    this.#stream?.cancel();
    this.#stream = undefined;
    this.#stopTimer?.();
    if (!this.#isClosed) this.#stopTimer = startTimer(this.#backoff.nextMs(), () => this.#open());
  }
}

/**
 * Whether the error means that a message exceeded gRPC's size limit. Transient overload has the
 * same status code, so the text is checked too.
 */
const isMessageTooLarge = ({ code, details }: ServiceError): boolean =>
  code === status.RESOURCE_EXHAUSTED && details.includes('larger than max');
