import { type ServerWritableStream, status } from '@grpc/grpc-js';
import { featureLevels } from '../../common/feature-levels.ts';
import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { mebibyte } from '../../common/types.ts';
import type { LogIndex } from '../../consensus/state/types.ts';
import { BackupCounter, type BackupItem, splitIntoChunks } from '../../formats/backup-items.ts';
import {
  firstRetainedSeq,
  getJournal,
  readBatches,
  UnreadableJournalError,
} from '../../host/core/journal-reader.ts';
import { notAppliedRejection, rejectIfDiverged } from '../../host/core/rejection.ts';
import { rejectIfUpgrading } from '../../host/core/upgrading.ts';
import { waitForEntry } from '../../host/core/whole-state.ts';
import { type KeysState, keysSlot } from '../../machines/kv/state.ts';
import {
  captureBackup,
  countKeysInRecord,
} from '../../machines/runtime/encoding/snapshot-records.ts';
import type { BackupRange__Output as BackupRange } from '../../transport/generated/gossipraft/BackupRange.ts';
import type { BackupReply } from '../../transport/generated/gossipraft/BackupReply.ts';
import type { BackupRequest__Output as BackupRequest } from '../../transport/generated/gossipraft/BackupRequest.ts';
import { writeWithBackpressure } from '../../transport/grpc/backpressure.ts';
import { writeBackupChunk } from '../../transport/wire/backup.ts';
import { getMalformedReason, requireCount } from '../../transport/wire/validate.ts';
import { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';
import { RequestAuditor } from './audit.ts';
import { CallBuffers } from './call-buffers.ts';
import { denyStream, endStreamWith } from './end-stream.ts';
import { backupRule } from './permissions.ts';
import { createRefusal, hostRejectionToRefusal, notLeaderRefusal } from './rejections.ts';

type Call = ServerWritableStream<BackupRequest, BackupReply>;

/** The chunks that grpc-js queues before it asks a writer to wait. */
const queuedChunksMaxBytes = 4 * mebibyte;
const backupLine = 'Backup';

/**
 * Handles Backup. Without a range, the leader confirms its leadership and streams the state and the
 * journal. With a range, any server streams those journal entries, so that the client can fill a
 * gap that the leader could not read.
 */
export const createBackupHandler =
  (context: ServerContext, auditor = new RequestAuditor(context)) =>
  (call: Call) => {
    const { requests, applyLoop, host, access } = context;
    const caller = new RpcCaller(call).forward(call.request.token);
    const stopMonitoring = access.monitor(caller, backupRule, refusal => denyStream(call, refusal));
    for (const event of ['cancelled', 'close']) call.on(event, stopMonitoring);
    const serve = (send: () => Promise<void>): void => {
      send().then(
        () => call.end(),
        (error: Error) => {
          if (!call.writableEnded)
            call.emit('error', { code: status.ABORTED, details: error.message });
        },
      );
    };
    const serveWhenApplied = (index: number, send: () => Promise<void>): void =>
      requests.whenApplied(index, applyLoop.state.appliedIndex, isApplied => {
        const refusal = rejectIfUpgrading(context) ?? rejectIfDiverged(context);
        if (refusal !== undefined)
          endStreamWith(call, { refused: hostRejectionToRefusal(refusal) });
        else if (isApplied) serve(send);
        else endStreamWith(call, { refused: hostRejectionToRefusal(notAppliedRejection(index)) });
      });
    const { range } = call.request;
    if (range !== null) {
      const problem = validateRange(range);
      if (problem !== undefined)
        endStreamWith(call, { refused: createRefusal('REFUSAL_INVALID', problem) });
      else serveWhenApplied(range.appliedIndex, () => sendJournal(context, call, range));
      return;
    }
    auditor.record(caller, 'BACKUP', refusal => {
      if (refusal !== undefined) return endStreamWith(call, { refused: refusal });
      requests.confirmLeadership(result => {
        if (result.type === 'readable')
          serveWhenApplied(result.index, () => sendFullBackup(context, call));
        else endStreamWith(call, { refused: notLeaderRefusal(host.view().leader) });
      });
    });
  };

function validateRange({ fromSeq, throughSeq, appliedIndex }: BackupRange): string | undefined {
  try {
    for (const [field, number] of Object.entries({ fromSeq, throughSeq, appliedIndex })) {
      requireCount(number, field);
    }
    return undefined;
  } catch (error) {
    return getMalformedReason(error);
  }
}

async function sendFullBackup(context: ServerContext, call: Call): Promise<void> {
  const { applyLoop, host, archive } = context;
  const { state } = applyLoop;
  await context.retention.expire();
  await scheduler.admit(backupLine);
  while (state.isMidEntry) await waitForEntry(applyLoop);
  // Read the state and its log position synchronously, so that the backup is consistent. Archived
  // journal entries are protected from deletion until they have been sent.
  const position = host.view().positionAt(state.appliedIndex as LogIndex);
  const { lastSeq } = getJournal(state);
  const firstSeq = firstRetainedSeq({ state, archive });
  const keyCount = (state.states[keysSlot.name] as KeysState).keys.size;
  const records = captureBackup(state);
  const releaseArchiveHold = archive.hold(firstSeq);
  try {
    const { clusterId } = context.cluster();
    await writeWithBackpressure(call, {
      header: {
        position,
        keys: keyCount,
        firstSeq,
        lastSeq,
        canRecord: state.level >= featureLevels.usageRecords,
        ...(clusterId && { clusterId }),
      },
    });
    const sender = new BackupItemSender(context, call);
    for (const record of records) {
      await sender.send({ type: 'record', bytes: record, keys: countKeysInRecord(record) });
    }
    await sender.end();
    await sendJournal(context, call, { fromSeq: firstSeq, throughSeq: lastSeq });
  } finally {
    releaseArchiveHold();
  }
}

async function sendJournal(
  context: ServerContext,
  call: Call,
  { fromSeq, throughSeq }: Pick<BackupRange, 'fromSeq' | 'throughSeq'>,
): Promise<void> {
  const { applyLoop, log, archive, timers } = context;
  const sources = { state: applyLoop.state, log, archive, timers };
  const sender = new BackupItemSender(context, call);
  try {
    for await (const batch of readBatches(sources, fromSeq, throughSeq)) {
      await sender.send({ type: 'batch', batch });
    }
  } catch (error) {
    if (!(error instanceof UnreadableJournalError)) throw error;
    await sender.end(error.message);
    return;
  }
  await sender.end();
}

/** Sends backup parts in chunks, followed by their totals for verification. */
class BackupItemSender {
  readonly #call: Call;
  readonly #assertAgrees: () => void;
  readonly #counter = new BackupCounter();
  readonly #holder: BufferHolder;
  #itemCount = 0;

  constructor(context: ServerContext, call: Call) {
    this.#assertAgrees = context.repair.createGuard();
    this.#call = call;
    this.#holder = new CallBuffers(call, 'Backup').open('response');
  }

  async send(item: BackupItem): Promise<void> {
    const holder = this.#holder;
    if (holder.bytes === 0 && !holder.tryAdd(queuedChunksMaxBytes))
      await holder.waitFor(queuedChunksMaxBytes);
    this.#assertAgrees();
    this.#counter.add(item);
    for (const chunk of splitIntoChunks(item, this.#itemCount)) {
      holder.setState('awaitsClient');
      await writeWithBackpressure(this.#call, { piece: writeBackupChunk(chunk) });
    }
    holder.setState('busy');
    this.#itemCount += 1;
    // Producing the next item takes a while.
    await scheduler.admit(backupLine);
  }

  async end(gapReason = ''): Promise<void> {
    this.#assertAgrees();
    this.#holder.setState('awaitsClient');
    await writeWithBackpressure(this.#call, {
      end: { totals: this.#counter.totals, gap: gapReason },
    });
    this.#holder.close();
  }
}
