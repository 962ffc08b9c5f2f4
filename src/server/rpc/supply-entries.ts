import type { ServerDuplexStream } from '@grpc/grpc-js';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { mebibyte } from '../../common/types.ts';
import { ChunkAssembler } from '../../formats/backup-items.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import { notAppliedRejection, rejectIfDiverged } from '../../host/core/rejection.ts';
import { rejectIfUpgrading } from '../../host/core/upgrading.ts';
import { getJournal } from '../../host/journal/journal-reader.ts';
import type { BackupPiece__Output as BackupPiece } from '../../transport/generated/gossipraft/BackupPiece.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { SupplyEntriesReply } from '../../transport/generated/gossipraft/SupplyEntriesReply.ts';
import type { SupplyEntriesRequest__Output as Request } from '../../transport/generated/gossipraft/SupplyEntriesRequest.ts';
import { readBackupChunk } from '../../transport/wire/backup.ts';
import { requireCount } from '../../transport/wire/validate.ts';
import { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';
import { RequestAuditor } from './audit.ts';
import { CallBuffers } from './call-buffers.ts';
import { denyStream, endStreamWith } from './end-stream.ts';
import type { StreamHandler } from './handlers.ts';
import { adminRule } from './permissions.ts';
import { createRefusal, hostRejectionToRefusal, notLeaderRefusal } from './rejections.ts';

type Call = ServerDuplexStream<Request, SupplyEntriesReply>;

/** The size of the batches of one call. */
const callMaxBytes = 64 * mebibyte;

/**
 * Handles SupplyEntries on the leader, which alone can write the audit record. The other servers
 * then repair themselves from it.
 */
export const createSupplyHandler =
  (context: ServerContext, auditor = new RequestAuditor(context)) =>
  (call: Call): StreamHandler<Request> => {
    const caller = new RpcCaller(call);
    const upload = new BatchUpload(call);
    let isReceiving = true;
    let stopMonitoring: (() => void) | undefined;
    for (const event of ['cancelled', 'close']) call.on(event, () => stopMonitoring?.());
    const deny = (refusal: Refused): void => {
      isReceiving = false;
      denyStream(call, refusal);
    };
    const refuse = (refused: Refused): void => {
      isReceiving = false;
      endStreamWith(call, { refused });
    };
    const finish = (index: number): undefined => {
      isReceiving = false;
      const batches = upload.finish();
      auditor.record(caller, 'JOURNAL REPAIR', refusal => {
        if (refusal !== undefined) refuse(refusal);
        else void store(context, batches, index).then(reply => endStreamWith(call, reply));
      });
    };
    const receive = ({ piece, appliedIndex = -1 }: Request): Refused | undefined => {
      const { role, leader } = context.host.view();
      if (role !== 'leader') return notLeaderRefusal(leader);
      try {
        return piece ? upload.add(piece) : finish(requireCount(appliedIndex, 'applied_index'));
      } catch (error) {
        return createRefusal('REFUSAL_INVALID', (error as Error).message);
      }
    };
    return {
      handle(request) {
        stopMonitoring ??= context.access.monitor(caller, adminRule, deny);
        const refusal = isReceiving ? receive(request) : undefined;
        if (refusal !== undefined) refuse(refusal);
      },
      reject: (_, refused) => refuse(refused),
    };
  };

/** Collects the batches of one call. Its methods throw if they are malformed. */
class BatchUpload {
  readonly #holder: BufferHolder;
  readonly #assembler = new ChunkAssembler();
  readonly #batches: ArchivedBatch[] = [];

  constructor(call: Call) {
    this.#holder = new CallBuffers(call, 'SupplyEntries').open('upload');
  }

  add(piece: BackupPiece): Refused | undefined {
    const holder = this.#holder;
    if (holder.bytes + piece.data.length > callMaxBytes)
      return createRefusal('REFUSAL_TOO_LARGE', `a call takes at most ${callMaxBytes} bytes`);
    if (!holder.tryAdd(piece.data.length))
      return createRefusal('REFUSAL_OVERLOADED', 'the server has no memory for the entries');
    holder.setState('awaitsClient');
    const item = this.#assembler.add(readBackupChunk(piece));
    if (item?.type === 'batch') this.#batches.push(requireValid(item.batch, this.#batches.at(-1)));
    else if (item !== undefined) throw new Error('expected only journal batches');
    return undefined;
  }

  finish(): readonly ArchivedBatch[] {
    if (!this.#assembler.isIdle) throw new Error('the last batch is incomplete');
    this.#holder.setState('busy');
    return this.#batches;
  }
}

function requireValid(batch: ArchivedBatch, previous: ArchivedBatch | undefined): ArchivedBatch {
  const { index, term, wallMs, firstSeq, count } = batch;
  for (const [field, number] of Object.entries({ index, term, firstSeq, count }))
    requireCount(number, field);
  const isValid =
    Number.isFinite(wallMs) &&
    firstSeq >= (previous ? previous.firstSeq + previous.count : 1) &&
    count > 0 &&
    (isHole(batch) || splitJsonArray(batch.data).length === count);
  if (!isValid) throw new Error(`the batch at entry ${firstSeq} is malformed or out of order`);
  return batch;
}

/** The caller has checked the holes against the state at `index`. Never rejects. */
async function store(
  context: ServerContext,
  batches: readonly ArchivedBatch[],
  index: number,
): Promise<SupplyEntriesReply> {
  const { requests, applyLoop, journalRepair } = context;
  const isApplied = await new Promise<boolean>(resolve =>
    requests.whenApplied(index, applyLoop.state.appliedIndex, resolve),
  );
  const rejection =
    rejectIfUpgrading(context) ??
    rejectIfDiverged(context) ??
    (isApplied ? undefined : notAppliedRejection(index));
  if (rejection !== undefined) return { refused: hostRejectionToRefusal(rejection) };
  const { state } = applyLoop;
  const { lastSeq } = getJournal(state);
  const future = batches.find(
    batch => batch.index > state.appliedIndex || batch.firstSeq + batch.count - 1 > lastSeq,
  );
  if (future !== undefined) {
    const detail = `the batch at entry ${future.firstSeq} is later than the cluster's log`;
    return { refused: createRefusal('REFUSAL_INVALID', detail) };
  }
  return journalRepair.supply(batches).then(
    () => ({}),
    ({ message }: Error) => ({ failure: message }),
  );
}
