import { join } from 'node:path';
import type { ClientReadableStream } from '@grpc/grpc-js';
import type { PeerAddress } from '../../common/addresses.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import type { ClusterId, Envelope, NodeId, Position } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { FetchedSnapshot, PeerTrims } from '../../host/core/environment.ts';
import { storeOfferedJournal } from '../../host/journal/journal-transfer.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';
import { isOutOfSpace, type LogFile, nodeFileSystem } from '../../storage/fs/file-system.ts';
import { installFetchedSnapshot } from '../../storage/snapshot/snapshot-file.ts';
import type { FetchSnapshotReply__Output as Reply } from '../../transport/generated/gossipraft/FetchSnapshotReply.ts';
import { toChannelTarget } from '../../transport/grpc/channel-target.ts';
import { prepareChannel } from '../../transport/grpc/dialer.ts';
import { ServerToServer } from '../../transport/grpc/proto-definitions.ts';
import { offerEncodings } from '../../transport/peer/encodings.ts';
import type { PeerSecurity } from '../../transport/peer/peer-identity.ts';
import { ChunkAssembler } from '../../transport/wire/chunks.ts';
import { readPosition, writeEnvelope } from '../../transport/wire/gossip.ts';
import {
  readBatchGroup,
  readTransferHeader,
  readTransferredBatch,
  readTrimState,
} from '../../transport/wire/snapshot.ts';
import { requirePresent } from '../../transport/wire/validate.ts';
import { DownloadProgress } from './download-progress.ts';
import { createSpaceGuard } from './download-space.ts';
import { readState } from './load-state.ts';

/** A download fails if the source sends nothing for this long. */
const idleTimeoutMs = 10_000;
/** About what an archive file adds to each batch. The source estimates the total from its files. */
const batchOverheadBytes = 48;
/** A group already holds about a third of that. */
const groupedOverheadBytes = 32;
const partialFileName = 'snapshot.part';

export type SnapshotFetcherOptions = {
  /** Returns the sender and recipient identities, which the source verifies first. */
  readonly envelope: (source: NodeId) => Envelope;
  readonly directory: string;
  readonly archive: JournalArchive;
  readonly addressOf: (source: NodeId) => PeerAddress | undefined;
  /** TLS credentials for connections to peers. If omitted, downloads use plaintext. */
  readonly security?: PeerSecurity;
  /** Receives the feature level of a verified snapshot. */
  readonly beforeInstall?: (commandLevel: number) => void;
  /** A download fails before it leaves less free disk space than this. Default: 0. */
  readonly reserveBytes?: number;
  readonly log: (text: string) => void;
};

/** A partially downloaded snapshot. The download can resume at any source that has the same file. */
type PartialSnapshot = {
  readonly source: NodeId;
  readonly fingerprint: string;
  readonly position: Position;
  sizeBytes: number;
  /** Set once the file is complete and parsed, so that a retry need not parse it again. */
  state?: ReplicatedState | undefined;
};

/** How long a partial download is kept for resumption. */
const partialRetentionMs = 300_000;

/** Downloads a snapshot, and the journal entries it covers, from a peer. */
export class SnapshotFetcher {
  readonly #options: SnapshotFetcherOptions;
  #discardTimer: NodeJS.Timeout | undefined;
  #partialSnapshot: PartialSnapshot | undefined;
  #progress: DownloadProgress | undefined;
  #snapshotCall: ClientReadableStream<Reply> | undefined;
  #journalCall: ClientReadableStream<Reply> | undefined;
  #trimsCall: ClientReadableStream<Reply> | undefined;
  #wasOutOfSpace = false;

  constructor(options: SnapshotFetcherOptions) {
    this.#options = options;
  }

  /**
   * Resolves once snapshot and journal are durable, or to undefined if the download failed. A repair
   * passes `minIndex`, which the snapshot must cover, and gets the whole journal again.
   */
  fetch(source: NodeId, minIndex = 0): Promise<FetchedSnapshot | undefined> {
    const wasOutOfSpace = this.#wasOutOfSpace;
    this.#wasOutOfSpace = false;
    return this.#fetch(source, minIndex).catch((error: Error) => {
      this.#wasOutOfSpace = isOutOfSpace(error);
      // The compaction that makes room needs the space of the partial file.
      if (this.#wasOutOfSpace) this.#discardPartial();
      if (!(wasOutOfSpace && this.#wasOutOfSpace))
        this.#options.log(`could not fetch a snapshot from ${source}: ${error.message}`);
      return undefined;
    });
  }

  /** Whether the last `fetch` failed for lack of disk space. */
  get wasOutOfSpace(): boolean {
    return this.#wasOutOfSpace;
  }

  /** Downloads a peer's trims into memory. See `SnapshotStore.fetchTrims`. */
  async fetchTrims(source: NodeId, lastIndex: number, minIndex: number): Promise<PeerTrims> {
    const trims = await this.#withClient(source, client => {
      const envelope = writeEnvelope(this.#options.envelope(source));
      this.#trimsCall = client.fetchSnapshot(
        { envelope, trimsForIndex: lastIndex, minIndex },
        offerEncodings(),
      );
      return withReplies(this.#trimsCall, replies => receiveTrims(source, replies));
    });
    if (trims === undefined) throw new Error(`the address of ${source} is unknown`);
    return trims;
  }

  /** Describes the bytes received and the time left, or returns undefined between downloads. */
  describeProgress(): string | undefined {
    return this.#progress?.describe();
  }

  /** Cancels the downloads in flight. */
  cancel(): void {
    this.#snapshotCall?.cancel();
    this.#journalCall?.cancel();
    this.#trimsCall?.cancel();
  }

  /** See `SnapshotStore.fetchEntries`. */
  fetchEntries<Result>(
    source: NodeId,
    { firstSeq, lastSeq }: SeqRange,
    store: (batches: AsyncIterable<ArchivedBatch>) => Promise<Result>,
  ): Promise<Result | undefined> {
    return this.#withClient(source, client => {
      this.#journalCall = client.fetchSnapshot(
        {
          envelope: writeEnvelope(this.#options.envelope(source)),
          afterSeq: firstSeq - 1,
          throughSeq: lastSeq,
          takesParts: true,
          takesGroups: true,
        },
        offerEncodings(),
      );
      return withReplies(this.#journalCall, async replies =>
        store(receiveBatches(this.#options.archive, await nextReply(replies), replies)),
      );
    });
  }

  async #fetch(source: NodeId, minIndex: number): Promise<FetchedSnapshot | undefined> {
    clearTimeout(this.#discardTimer);
    try {
      return await this.#withClient(source, client => this.#receive(source, client, minIndex));
    } finally {
      this.#progress = undefined;
      // Delete the partial file after a while. The download may never be resumed, for example if
      // this server catches up from another peer's log.
      if (this.#partialSnapshot !== undefined)
        this.#discardTimer = setTimeout(() => this.#discardPartial(), partialRetentionMs);
      this.#discardTimer?.unref();
    }
  }

  #discardPartial(): void {
    this.#partialSnapshot = undefined;
    nodeFileSystem.remove(join(this.#options.directory, partialFileName));
  }

  async #withClient<Result>(
    source: NodeId,
    run: (client: InstanceType<typeof ServerToServer>) => Promise<Result>,
  ): Promise<Result | undefined> {
    const address = this.#options.addressOf(source);
    if (address === undefined) return undefined;
    const { security } = this.#options;
    const channel = prepareChannel(source, security?.dial, peer => security?.findRevocation(peer));
    const client = new ServerToServer(toChannelTarget(address), ...channel);
    try {
      return await run(client);
    } finally {
      client.close();
    }
  }

  async #receive(
    source: NodeId,
    client: InstanceType<typeof ServerToServer>,
    minIndex: number,
  ): Promise<FetchedSnapshot> {
    const envelope = this.#options.envelope(source);
    const call = client.fetchSnapshot(
      {
        envelope: writeEnvelope(envelope),
        ...findResumePoint(this.#partialSnapshot, source),
        afterSeq: minIndex > 0 ? 0 : this.#options.archive.lastSeq,
        minIndex,
        takesParts: true,
        takesGroups: true,
      },
      offerEncodings(),
    );
    this.#snapshotCall = call;
    const count = (bytes: number): void => this.#progress?.add(bytes, performance.now());
    const fetchedSnapshot = await withReplies(call, replies =>
      this.#persist(source, this.#guardSpace(replies, count), envelope.clusterId, minIndex),
    );
    this.#options.log(
      `fetched the snapshot at index ${fetchedSnapshot.position.index} from ${source}`,
    );
    return fetchedSnapshot;
  }

  async *#guardSpace(
    replies: AsyncGenerator<Reply>,
    onReceived: (bytes: number) => void,
  ): AsyncGenerator<Reply> {
    const requireSpace = createSpaceGuard(this.#options.directory, this.#options.reserveBytes ?? 0);
    for await (const reply of replies) {
      const bytes = estimateStoredBytes(reply);
      requireSpace(reply.header ? reply.header.sizeBytes - reply.header.offset : bytes);
      onReceived(bytes);
      yield reply;
    }
  }

  /** Receives, verifies and persists the snapshot and the journal entries. */
  async #persist(
    source: NodeId,
    replies: AsyncGenerator<Reply>,
    ownClusterId: ClusterId | undefined,
    minIndex: number,
  ): Promise<FetchedSnapshot> {
    const { directory, archive } = this.#options;
    const path = join(directory, partialFileName);
    const {
      position,
      journalFloor,
      first: firstJournalReply,
    } = await this.#receiveFile(source, path, replies);
    if (position.index < minIndex)
      throw new Error(`the snapshot ends at index ${position.index}, before ${minIndex}`);
    // Verify first: journal entries that come with a corrupt or foreign snapshot must not be
    // stored.
    const state = await this.#verify(path, ownClusterId);
    await storeOfferedJournal(archive, {
      state,
      throughIndex: position.index,
      floor: journalFloor,
      batches: receiveBatches(archive, firstJournalReply, replies),
      replacesAll: minIndex > 0,
    });
    const commandLevel = state.level;
    this.#options.beforeInstall?.(commandLevel);
    await installFetchedSnapshot(nodeFileSystem, directory, path, { position, commandLevel });
    this.#partialSnapshot = undefined;
    return { position, state };
  }

  /** Parses and verifies the complete file. An invalid download is not resumed. */
  async #verify(path: string, ownClusterId: ClusterId | undefined): Promise<ReplicatedState> {
    const partialSnapshot = this.#partialSnapshot;
    if (partialSnapshot?.state !== undefined) return partialSnapshot.state;
    try {
      const { state, clusterId } = await readState(path);
      requireSameCluster(ownClusterId, clusterId);
      if (partialSnapshot !== undefined) partialSnapshot.state = state;
      return state;
    } catch (error) {
      this.#partialSnapshot = undefined;
      throw error;
    }
  }

  /** Downloads the snapshot file. Returns its position and the first reply that follows it. */
  async #receiveFile(
    source: NodeId,
    path: string,
    replies: AsyncGenerator<Reply>,
  ): Promise<{ position: Position; journalFloor: number; first: Reply }> {
    const wireHeader = requirePresent((await nextReply(replies)).header, 'header');
    const header = readTransferHeader(wireHeader, this.#partialSnapshot?.sizeBytes ?? 0);
    const { position, fingerprint, journalBytes, journalFloor } = header;
    const totalBytes = header.sizeBytes + journalBytes;
    this.#progress = new DownloadProgress(header.offset, totalBytes, performance.now());
    if (header.offset === 0) nodeFileSystem.remove(path);
    else this.#options.log(`resuming the snapshot download at byte ${header.offset}`);
    const isComplete = header.offset > 0 && header.offset === header.sizeBytes;
    const state = isComplete ? this.#partialSnapshot?.state : undefined;
    const partialSnapshot: PartialSnapshot = {
      source,
      fingerprint,
      position,
      sizeBytes: header.offset,
      state,
    };
    this.#partialSnapshot = partialSnapshot;
    const file = await nodeFileSystem.openLogFile(path);
    try {
      const firstJournalReply = await copyToFile(file, partialSnapshot, header.sizeBytes, replies);
      if (partialSnapshot.sizeBytes !== header.sizeBytes)
        throw new Error('the source ended the transfer early');
      return { position, journalFloor, first: firstJournalReply };
    } finally {
      await file.close();
    }
  }
}

/** Release 0.10.0 has no fingerprints and resumes at an equal position, so only the same source may. */
function findResumePoint(partial: PartialSnapshot | undefined, source: NodeId) {
  if (partial === undefined) return {};
  const { fingerprint, position, sizeBytes: offset } = partial;
  if (fingerprint !== '') return { fingerprint, offset };
  return partial.source === source ? { position, offset } : {};
}

function estimateStoredBytes({ data, batch, group }: Reply): number {
  if (group) return group.batches.length + group.count * groupedOverheadBytes;
  return batch ? batch.data.length + batchOverheadBytes : (data?.length ?? 0);
}

/** Checks the cluster ID inside the file: even a genuine peer may hold a foreign snapshot. */
function requireSameCluster(
  ownClusterId: ClusterId | undefined,
  actualClusterId: ClusterId | undefined,
): void {
  if (
    ownClusterId === undefined ||
    actualClusterId === undefined ||
    ownClusterId === actualClusterId
  )
    return;
  throw new Error(`the snapshot belongs to cluster ${actualClusterId}, expected ${ownClusterId}`);
}

async function copyToFile(
  file: LogFile,
  partialSnapshot: PartialSnapshot,
  announcedBytes: number,
  replies: AsyncGenerator<Reply>,
): Promise<Reply> {
  for (;;) {
    const reply = await nextReply(replies);
    if (reply.part !== 'data' || !reply.data) return reply;
    if (partialSnapshot.sizeBytes + reply.data.length > announcedBytes) {
      throw new Error(`the source sent more than the ${announcedBytes} bytes it announced`);
    }
    await file.write(reply.data, partialSnapshot.sizeBytes);
    partialSnapshot.sizeBytes += reply.data.length;
  }
}

async function receiveTrims(source: NodeId, replies: AsyncGenerator<Reply>): Promise<PeerTrims> {
  const { committed } = await nextReply(replies);
  if (!committed) throw new Error(`${source} runs a release that cannot send its trims`);
  const records: Uint8Array[] = [];
  for (let reply = await nextReply(replies); !reply.isComplete; reply = await nextReply(replies))
    records.push(requirePresent(reply.data, 'data'));
  return { committed: readPosition(committed, 'committed'), records };
}

async function* receiveBatches(
  archive: JournalArchive,
  firstJournalReply: Reply,
  replies: AsyncGenerator<Reply>,
): AsyncGenerator<ArchivedBatch> {
  const assembler = new ChunkAssembler();
  let reply = firstJournalReply;
  for (; reply.part !== 'isComplete'; reply = await nextReply(replies)) {
    if (reply.holesState) {
      await archive.raiseHolesState(readTrimState(reply.holesState));
      continue;
    }
    const batches = reply.group
      ? readBatchGroup(reply.group)
      : [readTransferredBatch(reply, assembler)];
    for (const batch of batches) if (batch !== undefined) yield batch;
  }
}

async function nextReply(replies: AsyncGenerator<Reply>): Promise<Reply> {
  const { value, done } = await replies.next();
  if (done === true) throw new Error('the source ended the transfer early');
  return value;
}

/** Passes the replies of a call to `run`, and always cancels the call afterwards. */
async function withReplies<Result>(
  call: ClientReadableStream<Reply>,
  run: (replies: AsyncGenerator<Reply>) => Promise<Result>,
): Promise<Result> {
  // The iterator rethrows errors. This handler ignores those that arrive after it has finished.
  call.on('error', () => undefined);
  const replies = withIdleTimeout(call);
  try {
    return await run(replies);
  } finally {
    await replies.return(undefined);
  }
}

/** Yields the replies of a call, and fails if the source stays idle for too long. */
async function* withIdleTimeout(call: ClientReadableStream<Reply>): AsyncGenerator<Reply> {
  const startTimer = (): NodeJS.Timeout =>
    setTimeout(
      () => call.destroy(new Error(`the peer sent no data for ${idleTimeoutMs} ms`)),
      idleTimeoutMs,
    );
  let timer = startTimer();
  try {
    for await (const reply of call) {
      // Time spent by the consumer does not count towards the timeout.
      clearTimeout(timer);
      // An empty reply only shows that the source is still preparing the snapshot.
      if ((reply as Reply).part !== undefined) yield reply as Reply;
      timer = startTimer();
    }
  } finally {
    clearTimeout(timer);
    call.cancel();
  }
}
