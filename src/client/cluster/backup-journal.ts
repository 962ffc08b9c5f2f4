import { type ServiceError, status } from '@grpc/grpc-js';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import { type BackupItem, getRange, type JournalGap } from '../../formats/backup-items.ts';
import type { ForwardedToken } from '../../transport/wire/access.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';
import { BackupCall, throwIfDenied } from './backup-call.ts';

/** The state whose journal is read. */
type JournalPoint = { readonly appliedIndex: number; readonly trimMark: string };
/** Why each server cannot supply some entries, by its ID. */
type Reasons = ReadonlyMap<string, string>;

/**
 * Assembles a journal from the copies of all servers. A server marks each range that it lacks and
 * continues, and the others are asked only for that range. Most of a backup thus comes from the
 * leader's first call, which later trims do not affect.
 */
export class JournalCollector {
  readonly #directory: ServerDirectory;
  readonly #token: ForwardedToken;
  readonly #point: JournalPoint;
  /** These are asked last, because a frozen server would delay every range. */
  readonly #failedServers = new Set<string>();

  constructor(directory: ServerDirectory, token: ForwardedToken, point: JournalPoint) {
    this.#directory = directory;
    this.#token = token;
    this.#point = point;
  }

  /**
   * Yields the batches of a range, and a gap for each part that one server lacks and no other
   * supplies. Throws a ClusterError if all servers fail. `call` may already be sending the range.
   */
  read(range: SeqRange, call = new BackupCall(this.#token)): AsyncGenerator<BackupItem> {
    return this.#read(range, new Map(), call);
  }

  async *#read(range: SeqRange, lacking: Reasons, call: BackupCall): AsyncGenerator<BackupItem> {
    /** The servers that lack the range, and those that have failed since the last progress. */
    let errors = new Map(lacking);
    let isLacking = lacking.size > 0;
    const rest = { firstSeq: range.firstSeq, lastSeq: range.lastSeq };
    try {
      for (let isStarted = call.serverId !== ''; rest.firstSeq <= rest.lastSeq; isStarted = false) {
        if (!isStarted && !this.#start(call, rest, errors))
          return yield giveUp(rest, errors, isLacking);
        const startSeq = rest.firstSeq;
        const failure = yield* this.#readCall(call, rest, lacking);
        if (rest.firstSeq > startSeq) errors = new Map(lacking);
        errors.set(call.serverId, failure?.message ?? 'the stream ended early');
        // The server may have met a later trim, and a new backup then needs none of these entries.
        if (failure?.code === status.ABORTED) isLacking = false;
      }
    } finally {
      call.cancel();
    }
  }

  /** Yields what one call sends, and moves the start of `rest` past it. Returns why the call failed. */
  async *#readCall(
    call: BackupCall,
    rest: { firstSeq: number },
    lacking: Reasons,
  ): AsyncGenerator<BackupItem, Partial<ServiceError> | undefined> {
    try {
      for await (const item of call.readSection()) {
        const range = getRange(item);
        if (range === undefined) throw new Error('the server sent a state record in the journal');
        yield* item.type === 'gap' ? this.#fill(item, lacking, call.serverId) : [item];
        rest.firstSeq = range.lastSeq + 1;
      }
      return undefined;
    } catch (error) {
      if (error instanceof ClusterError) throw error;
      throwIfDenied(error);
      this.#failedServers.add(call.serverId);
      return error as Error;
    }
  }

  #fill(gap: JournalGap, lacking: Reasons, serverId: string): AsyncGenerator<BackupItem> {
    const reasons = new Map(lacking).set(serverId, gap.reason);
    return this.#read(gap, reasons, new BackupCall(this.#token));
  }

  /** Returns false if no server is left. */
  #start(call: BackupCall, { firstSeq, lastSeq }: SeqRange, errors: Reasons): boolean {
    const servers = this.#directory.connections.filter(({ id }) => !errors.has(id));
    const server = servers.find(({ id }) => !this.#failedServers.has(id)) ?? servers[0];
    if (server) call.start(server, { fromSeq: firstSeq, throughSeq: lastSeq, ...this.#point });
    return server !== undefined;
  }
}

/** Failures alone are no gap, or a lost connection would yield a backup without its journal. */
function giveUp(range: SeqRange, errors: Reasons, isLacking: boolean): JournalGap {
  const reason = [...errors].map(([id, text]) => `${id}: ${text}`).join('; ');
  if (isLacking) return { type: 'gap', ...range, reason };
  throw new ClusterError(
    'unreadable',
    `no server can read journal entries ${range.firstSeq} to ${range.lastSeq} (${reason}); no backup was made`,
  );
}
