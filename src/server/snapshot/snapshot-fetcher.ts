import { join } from 'node:path';
import { type ClientReadableStream, credentials } from '@grpc/grpc-js';
import type { PeerAddress } from '../../common/addresses.ts';
import type { ClusterId, Envelope, NodeId, Position } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { FetchedState } from '../../host/core/environment.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { SeqRange } from '../../storage/archive/archive-manifest.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';
import { type LogFile, nodeFileSystem } from '../../storage/fs/file-system.ts';
import { keepFetched } from '../../storage/snapshot/snapshot-file.ts';
import type { FetchSnapshotReply__Output as Reply } from '../../transport/generated/gossipraft/FetchSnapshotReply.ts';
import { addressOf, channelOptions } from '../../transport/grpc/channel-options.ts';
import { ServerToServer } from '../../transport/grpc/proto-definitions.ts';
import { Assembly, wholeMaxBytes } from '../../transport/wire/chunks.ts';
import { writeEnvelope } from '../../transport/wire/gossip.ts';
import { readTransferHeader, readTransferredBatch } from '../../transport/wire/snapshot.ts';
import { present } from '../../transport/wire/validate.ts';
import { readState } from './load-state.ts';

/** A download fails if the source sends nothing for this long. */
const silenceMs = 10_000;
const partName = 'snapshot.part';

export type SnapshotFetcherOptions = {
  /** Returns the sender and recipient identities, which the source verifies first. */
  readonly envelope: (source: NodeId) => Envelope;
  readonly directory: string;
  readonly archive: JournalArchive;
  readonly addressOf: (source: NodeId) => PeerAddress | undefined;
  readonly say: (text: string) => void;
};

/** A partially downloaded snapshot. The download can be resumed, even from another source. */
type SnapshotPart = {
  readonly position: Position;
  sizeBytes: number;
  /** Set once the file is complete and parsed, so that a retry need not parse it again. */
  state?: ReplicatedState | undefined;
};

/** How long a partial download is kept for resumption. */
const partMaxMs = 300_000;

/** Downloads a snapshot, and the journal entries it covers, from a peer. */
export class SnapshotFetcher {
  readonly #options: SnapshotFetcherOptions;
  #forgetting: NodeJS.Timeout | undefined;
  #part: SnapshotPart | undefined;
  #call: ClientReadableStream<Reply> | undefined;
  #filling: ClientReadableStream<Reply> | undefined;

  constructor(options: SnapshotFetcherOptions) {
    this.#options = options;
  }

  /** Resolves once snapshot and journal are durable, or to undefined if the download failed. */
  fetch(source: NodeId): Promise<FetchedState | undefined> {
    return this.#fetch(source).catch(({ message }: Error) => {
      this.#options.say(`could not fetch a snapshot from ${source}: ${message}`);
      return undefined;
    });
  }

  /** Cancels the downloads in flight. */
  cancel(): void {
    this.#call?.cancel();
    this.#filling?.cancel();
  }

  /** Downloads a range of lost journal entries and passes them to `store`. */
  async fill(
    source: NodeId,
    gap: SeqRange,
    keep: (batches: AsyncIterable<ArchivedBatch>) => Promise<void>,
  ): Promise<void> {
    const { envelope, addressOf: find } = this.#options;
    if (find(source) === undefined) throw new Error(`the address of ${source} is unknown`);
    await this.#ask(source, async client => {
      const call = client.fetchSnapshot({
        envelope: writeEnvelope(envelope(source)),
        afterSeq: gap.firstSeq - 1,
        throughSeq: gap.lastSeq,
        takesParts: true,
      });
      this.#filling = call;
      await receiving(call, async replies => keep(batchesIn(await next(replies), replies)));
    });
  }

  async #fetch(source: NodeId): Promise<FetchedState | undefined> {
    clearTimeout(this.#forgetting);
    try {
      return await this.#ask(source, client => this.#receive(source, client));
    } finally {
      // The download may never be resumed, for example if another peer still has the log.
      if (this.#part !== undefined) this.#forgetting = setTimeout(() => this.#forget(), partMaxMs);
      this.#forgetting?.unref();
    }
  }

  #forget(): void {
    this.#part = undefined;
    nodeFileSystem.remove(join(this.#options.directory, partName));
  }

  async #ask<Answer>(
    source: NodeId,
    run: (client: InstanceType<typeof ServerToServer>) => Promise<Answer>,
  ): Promise<Answer | undefined> {
    const address = this.#options.addressOf(source);
    if (address === undefined) return undefined;
    const client = new ServerToServer(
      addressOf(address),
      credentials.createInsecure(),
      channelOptions,
    );
    try {
      return await run(client);
    } finally {
      client.close();
    }
  }

  async #receive(
    source: NodeId,
    client: InstanceType<typeof ServerToServer>,
  ): Promise<FetchedState> {
    const envelope = this.#options.envelope(source);
    const part = this.#part;
    const resumed = part === undefined ? {} : { position: part.position, offset: part.sizeBytes };
    const call = client.fetchSnapshot({
      envelope: writeEnvelope(envelope),
      ...resumed,
      afterSeq: this.#options.archive.lastSeq,
      takesParts: true,
    });
    this.#call = call;
    const fetched = await receiving(call, replies => this.#keep(replies, envelope.clusterId));
    this.#options.say(`fetched the snapshot at index ${fetched.position.index} from ${source}`);
    return fetched;
  }

  /** Receives, verifies and persists the snapshot and the journal entries. */
  async #keep(replies: AsyncGenerator<Reply>, own: ClusterId | undefined): Promise<FetchedState> {
    const { directory, archive } = this.#options;
    const path = join(directory, partName);
    const { position, first } = await this.#receiveFile(path, replies);
    // Verify first: journal entries that come with a corrupt or foreign snapshot must not be
    // stored.
    const state = await this.#check(path, own);
    await archive.add(batchesIn(first, replies), position.index);
    await keepFetched(nodeFileSystem, directory, path, position);
    this.#part = undefined;
    return { position, state };
  }

  /** Parses and verifies the complete file. An invalid download is not resumed. */
  async #check(path: string, own: ClusterId | undefined): Promise<ReplicatedState> {
    const part = this.#part;
    if (part?.state !== undefined) return part.state;
    try {
      const { state, clusterId } = await readState(path);
      demandSameCluster(own, clusterId);
      if (part !== undefined) part.state = state;
      return state;
    } catch (error) {
      this.#part = undefined;
      throw error;
    }
  }

  /** Downloads the snapshot file. Returns its position and the first reply that follows it. */
  async #receiveFile(
    path: string,
    replies: AsyncGenerator<Reply>,
  ): Promise<{ position: Position; first: Reply }> {
    const answer = present((await next(replies)).header, 'header');
    const header = readTransferHeader(answer, this.#part?.sizeBytes ?? 0);
    const { position } = header;
    if (header.offset === 0) nodeFileSystem.remove(path);
    else this.#options.say(`resuming the snapshot download at byte ${header.offset}`);
    const isWhole = header.offset > 0 && header.offset === header.sizeBytes;
    const state = isWhole ? this.#part?.state : undefined;
    const part: SnapshotPart = { position, sizeBytes: header.offset, state };
    this.#part = part;
    const file = await nodeFileSystem.openLogFile(path);
    try {
      const first = await copy(file, part, header.sizeBytes, replies);
      if (part.sizeBytes !== header.sizeBytes)
        throw new Error('the source ended the transfer early');
      return { position, first };
    } finally {
      await file.close();
    }
  }
}

/** Checks the cluster ID inside the file: even a genuine peer may hold a foreign snapshot. */
function demandSameCluster(own: ClusterId | undefined, found: ClusterId | undefined): void {
  if (own === undefined || found === undefined || own === found) return;
  throw new Error(`the snapshot belongs to cluster ${found}, expected ${own}`);
}

async function copy(
  file: LogFile,
  part: SnapshotPart,
  announcedBytes: number,
  replies: AsyncGenerator<Reply>,
): Promise<Reply> {
  for (;;) {
    const reply = await next(replies);
    if (reply.part !== 'data' || !reply.data) return reply;
    if (part.sizeBytes + reply.data.length > announcedBytes) {
      throw new Error(`the source sent more than the ${announcedBytes} bytes it announced`);
    }
    await file.write(reply.data, part.sizeBytes);
    part.sizeBytes += reply.data.length;
  }
}

async function* batchesIn(
  first: Reply,
  replies: AsyncGenerator<Reply>,
): AsyncGenerator<ArchivedBatch> {
  const assembly = new Assembly({ usedBytes: 0, maxBytes: wholeMaxBytes });
  for (let reply = first; reply.part !== 'isComplete'; reply = await next(replies)) {
    const batch = readTransferredBatch(reply, assembly);
    if (batch !== undefined) yield batch;
  }
}

async function next(replies: AsyncGenerator<Reply>): Promise<Reply> {
  const { value, done } = await replies.next();
  if (done === true) throw new Error('the source ended the transfer early');
  return value;
}

/** Passes the replies of a call to `run`, and always cancels the call afterwards. */
async function receiving<Result>(
  call: ClientReadableStream<Reply>,
  run: (replies: AsyncGenerator<Reply>) => Promise<Result>,
): Promise<Result> {
  // The iterator rethrows errors. This handler ignores those that arrive after it has finished.
  call.on('error', () => undefined);
  const replies = patiently(call);
  try {
    return await run(replies);
  } finally {
    await replies.return(undefined);
  }
}

/** Yields the replies of a call, and fails if the source stays idle for too long. */
async function* patiently(call: ClientReadableStream<Reply>): AsyncGenerator<Reply> {
  const watch = (): NodeJS.Timeout =>
    setTimeout(
      () => call.destroy(new Error(`the source sent nothing for ${silenceMs} ms`)),
      silenceMs,
    );
  let timer = watch();
  try {
    for await (const reply of call) {
      // Time spent by the consumer does not count towards the timeout.
      clearTimeout(timer);
      yield reply as Reply;
      timer = watch();
    }
  } finally {
    clearTimeout(timer);
    call.cancel();
  }
}
