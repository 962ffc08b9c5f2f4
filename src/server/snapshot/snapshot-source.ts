import type { ServerWritableStream } from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import type { View } from '../../consensus/index.ts';
import { isSamePosition } from '../../consensus/state/position.ts';
import type { Envelope, Identity, LogIndex, Position } from '../../consensus/state/types.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import type { StateRepair } from '../../host/integrity/state-repair.ts';
import { findSentHolesState } from '../../host/journal/holes-state.ts';
import { getJournalState, type JournalSources } from '../../host/journal/journal-reader.ts';
import {
  type JournalOffer,
  offerJournal,
  readForRepair,
} from '../../host/journal/journal-transfer.ts';
import { captureTrims } from '../../host/journal/peer-trims.ts';
import { countUsed } from '../../machines/journal/histories.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import {
  listSnapshotPaths,
  readFingerprint,
  readSnapshotHeader,
} from '../../storage/snapshot/snapshot-file.ts';
import type { FetchSnapshotReply } from '../../transport/generated/gossipraft/FetchSnapshotReply.ts';
import type { FetchSnapshotRequest__Output as FetchSnapshotRequest } from '../../transport/generated/gossipraft/FetchSnapshotRequest.ts';
import { writeWithBackpressure } from '../../transport/grpc/backpressure.ts';
import {
  BatchGroupWriter,
  readTransferRequest,
  type TransferRequest,
  writeTransferredBatch,
} from '../../transport/wire/snapshot.ts';

const chunkBytes = 256 * 1024;
/** The longest wait for a snapshot or a full group without a reply, so that the peer keeps waiting. */
const keepAliveIntervalMs = 1000;

type Call = ServerWritableStream<FetchSnapshotRequest, FetchSnapshotReply>;

/** Serves FetchSnapshot: the snapshot file from the requested offset, then journal entries. */
export class SnapshotSource {
  readonly #isMember: (server: Pick<Identity, 'id' | 'directoryId'>) => boolean;
  readonly #directory: string;
  readonly #view: Pick<View, 'committedPositionNear'>;
  readonly #journalSources: JournalSources;
  readonly #getRepair: () => Pick<StateRepair, 'createGuard' | 'prepareSnapshot'>;

  constructor(options: {
    /** Only members may download the cluster's state. */
    readonly isMember: (server: Pick<Identity, 'id' | 'directoryId'>) => boolean;
    readonly directory: string;
    readonly view: Pick<View, 'committedPositionNear'>;
    readonly sources: JournalSources;
    readonly getRepair: () => Pick<StateRepair, 'createGuard' | 'prepareSnapshot'>;
  }) {
    this.#isMember = options.isMember;
    this.#directory = options.directory;
    this.#view = options.view;
    this.#journalSources = options.sources;
    this.#getRepair = options.getRepair;
  }

  serve(call: Call, { from, fromDirectoryId }: Envelope): void {
    if (!this.#isMember({ id: from, directoryId: fromDirectoryId })) {
      call.emit('error', {
        code: status.PERMISSION_DENIED,
        details: `${from} is not a member of this cluster`,
      });
      return;
    }
    this.#send(call).then(
      () => call.end(),
      (error: Error) => call.emit('error', { code: status.ABORTED, details: error.message }),
    );
  }

  async #send(call: Call): Promise<void> {
    const request = readTransferRequest(call.request);
    const { afterSeq, throughSeq, minIndex } = request;
    const assertAgrees = this.#getRepair().createGuard();
    assertAgrees();
    if (minIndex > 0) await this.#prepareSnapshot(call, minIndex);
    if (request.trimsForIndex !== undefined)
      return this.#sendTrims(call, request.trimsForIndex, assertAgrees);
    if (throughSeq > 0) {
      // The peer is repairing its archive and needs only a range of journal entries.
      const batches = readForRepair(this.#journalSources, afterSeq + 1, throughSeq);
      await sendBatches(call, this.#journalSources, batches, { ...request, assertAgrees });
      await writeWithBackpressure(call, { isComplete: true });
      return;
    }
    const [path] = listSnapshotPaths(nodeFileSystem, this.#directory);
    if (path === undefined) throw new Error('this server has no snapshot to send yet');
    const journal = offerJournal(this.#journalSources, afterSeq);
    try {
      const { index } = await this.#sendFile(call, path, request, journal);
      await sendBatches(call, this.#journalSources, journal.read(index), {
        ...request,
        assertAgrees,
      });
    } finally {
      journal.release();
    }
    assertAgrees();
    await writeWithBackpressure(call, { isComplete: true, firstKeptSeq: journal.fromSeq });
  }

  async #sendTrims(call: Call, lastIndex: LogIndex, assertAgrees: () => void): Promise<void> {
    const { committed, records } = await captureTrims(this.#journalSources, this.#view, lastIndex);
    await writeWithBackpressure(call, { committed });
    for (const data of records) {
      if (call.cancelled) return;
      await writeWithBackpressure(call, { data });
      await this.#journalSources.timers.yieldToEventLoop();
    }
    assertAgrees();
    await writeWithBackpressure(call, { isComplete: true });
  }

  async #prepareSnapshot(call: Call, minIndex: number): Promise<void> {
    const timer = setInterval(() => call.cancelled || call.write({}), keepAliveIntervalMs);
    await this.#getRepair()
      .prepareSnapshot(minIndex)
      .finally(() => clearInterval(timer));
  }

  /** The archive ends at about the newest snapshot. A file that is sent in part counts in proportion. */
  #estimateJournalBytes(fromSeq: number): number {
    const journal = getJournalState(this.#journalSources.state);
    let bytes = 0;
    for (const { firstSeq, lastSeq, plainBytes } of this.#journalSources.archive.files) {
      const sentCount = countUsed(journal, Math.max(firstSeq, fromSeq), lastSeq);
      if (sentCount > 0) bytes += (plainBytes * sentCount) / countUsed(journal, firstSeq, lastSeq);
    }
    return Math.round(bytes);
  }

  /** Streams the file. The open handle stays valid even if a newer snapshot replaces the file. */
  async #sendFile(
    call: Call,
    path: string,
    request: TransferRequest,
    { fromSeq, floor: journalFloor }: JournalOffer,
  ): Promise<Position> {
    const { position } = await readSnapshotHeader(nodeFileSystem, path);
    const file = await nodeFileSystem.openToRead(path);
    try {
      const sizeBytes = await file.sizeBytes();
      const fingerprint = await readFingerprint(file);
      const isSameFile =
        request.known === undefined
          ? request.fingerprint === fingerprint
          : isSamePosition(request.known, position);
      let offset = isSameFile && request.offset <= sizeBytes ? request.offset : 0;
      const journalBytes = this.#estimateJournalBytes(fromSeq);
      await writeWithBackpressure(call, {
        header: { position, fingerprint, sizeBytes, offset, journalBytes, journalFloor },
      });
      const buffer = Buffer.alloc(chunkBytes);
      while (offset < sizeBytes && !call.cancelled) {
        const bytesRead = await file.read(buffer, offset);
        if (bytesRead === 0) throw new Error('the snapshot file was truncated during the transfer');
        await writeWithBackpressure(call, { data: Buffer.from(buffer.subarray(0, bytesRead)) });
        offset += bytesRead;
      }
    } finally {
      await file.close();
    }
    return position;
  }
}

/** Sends the batches, in groups if the peer accepts them. */
async function sendBatches(
  call: Call,
  sources: JournalSources,
  batches: AsyncIterable<ArchivedBatch>,
  transfer: TransferRequest & { readonly assertAgrees: () => void },
): Promise<void> {
  const group = new BatchGroupWriter();
  let sentAtMs = performance.now();
  let hasReadHole = false;
  let sentTrimMark: string | undefined;
  const send = async (reply: FetchSnapshotReply | undefined): Promise<void> => {
    if (reply === undefined) return;
    transfer.assertAgrees();
    const holesState = hasReadHole ? findSentHolesState(sources) : undefined;
    if (holesState !== undefined && holesState.trimMark !== sentTrimMark) {
      sentTrimMark = holesState.trimMark;
      await writeWithBackpressure(call, { holesState });
    }
    await writeWithBackpressure(call, reply);
    sentAtMs = performance.now();
  };
  for await (const batch of batches) {
    if (call.cancelled) break;
    hasReadHole ||= isHole(batch);
    // Trimmed entries are read but not sent, so filling a group can outlast the peer's patience.
    const isDue = performance.now() - sentAtMs >= keepAliveIntervalMs;
    if (transfer.takesGroups && !isDue && group.tryAdd(batch)) continue;
    await send(group.take());
    if (transfer.takesGroups && !isDue && group.tryAdd(batch)) continue;
    for (const reply of writeTransferredBatch(batch, transfer)) await send(reply);
  }
  await send(group.take());
}
