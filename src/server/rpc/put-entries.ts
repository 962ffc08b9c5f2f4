import { Metadata, type ServerDuplexStream } from '@grpc/grpc-js';
import { OverloadDetector } from '../../common/resource-usage.ts';
import { checkAdmission } from '../../host/core/admission.ts';
import { checkDiskSpace } from '../../host/core/disk-admission.ts';
import type { TransactCommand } from '../../machines/runtime/command.ts';
import type { PutEntriesReply } from '../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { PutEntriesRequest__Output as PutRequest } from '../../transport/generated/gossipraft/PutEntriesRequest.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { LocalServerCall } from '../../transport/local/local-call.ts';
import { ChunkAssembler, NoRoomForChunk } from '../../transport/wire/chunks.ts';
import { readCommands } from '../../transport/wire/commands.ts';
import { getMalformedReason } from '../../transport/wire/validate.ts';
import { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';
import { refuseDisallowed } from './allow-lists.ts';
import { CallBuffers } from './call-buffers.ts';
import type { StreamHandler } from './handlers.ts';
import {
  admissionToRefusal,
  coreRejectionToRefusal,
  createRefusal,
  notLeaderRefusal,
} from './rejections.ts';
import { InvalidTransactions, readTransactions } from './validate-commands.ts';
import type { WorkStreams } from './work-streams.ts';
import { WriteBatch } from './write-access.ts';

type Call = ServerDuplexStream<PutRequest, PutEntriesReply>;
type PutStream = {
  readonly assembler: ChunkAssembler;
  readonly sender: RpcCaller;
  readonly write: (reply: PutEntriesReply) => void;
};

/** Maximum number of replies buffered for a client that is not reading. */
const replyBacklogMaxMessages = 1000;

/** A client that sends no further chunk within this time is disconnected to free its memory. */
const defaultChunkTimeoutMs = 30_000;

/** Handles PutEntries: proposes the commands of each message as one batch. */
export function putEntries(
  context: ServerContext,
  workStreams: WorkStreams,
  chunkTimeoutMs = defaultChunkTimeoutMs,
): (call: Call) => StreamHandler<PutRequest> {
  const overload = new OverloadDetector();
  context.conditions.addSource(() => overload.report(context.nodeId));
  return call => {
    call.sendMetadata(new Metadata());
    const sender = new RpcCaller(call);
    // The ports of this process have already counted the requests that they pass on.
    const buffers =
      call instanceof LocalServerCall ? undefined : new CallBuffers(call, 'PutEntries');
    const assembler = new ChunkAssembler(buffers?.open('upload'));
    let chunkTimer: NodeJS.Timeout | undefined;
    const stop = (): void => {
      clearTimeout(chunkTimer);
      assembler.drop();
    };
    call.on('error', stop);
    call.on('cancelled', stop);
    call.on('close', stop);
    const write = (reply: PutEntriesReply): void => {
      if (reply.refused?.reason === 'REFUSAL_OVERLOADED') overload.recordRejection();
      if (call.writableEnded) return;
      if (call.writableLength > replyBacklogMaxMessages) call.end();
      else call.write(reply);
    };
    return {
      handle: request => {
        clearTimeout(chunkTimer);
        const propose = (): void =>
          handlePutRequest(context, request, { assembler, sender, write });
        if (request.work.length === 0) propose();
        else
          context.dispatcher.batch(() => {
            workStreams.handle(request.work);
            propose();
          });
        if (!assembler.isWaiting) return;
        chunkTimer = setTimeout(() => {
          stop();
          call.end();
        }, chunkTimeoutMs);
      },
      reject: ({ requestId, work }, refusal) => {
        workStreams.reject(work, refusal);
        write({ requestId, refused: refusal });
      },
    };
  };
}

function handlePutRequest(context: ServerContext, request: PutRequest, stream: PutStream): void {
  const { write } = stream;
  const { requestId, refusalsOnly } = request;
  const { requestTimes } = context;
  const receivedAtMs = requestTimes === undefined ? 0 : performance.now();
  const { commands, decodedCommands, refusal } = readPutRequest(context, request, stream);
  if (refusal !== undefined) write({ requestId, refused: refusal });
  if (commands === undefined) return;
  mirrorRequests(context, decodedCommands ?? []);
  // The commands are accepted or rejected together, so the first result applies to all.
  let hasReplied = false;
  context.executor.propose(commands, decodedCommands ?? [], result => {
    if (result.type === 'appended') requestTimes?.proposed(result.position.index, receivedAtMs);
    if (hasReplied) return;
    hasReplied = true;
    if (result.type !== 'appended') write({ requestId, refused: coreRejectionToRefusal(result) });
    else if (!refusalsOnly) write({ requestId, accepted: result.position });
  });
}

/**
 * Decodes, validates and authorizes a request. Returns an empty object if more chunks are expected,
 * or if authorization failed, in which case this function sends the refusal later.
 */
function readPutRequest(
  context: ServerContext,
  request: PutRequest,
  { assembler, sender, write }: PutStream,
): {
  readonly commands?: readonly Uint8Array[];
  readonly decodedCommands?: readonly TransactCommand[];
  readonly refusal?: Refused;
} {
  const { role, leader } = context.host.view();
  const isChunk = request.piece !== null;
  // A follower rejects the first chunk, so that the client does not send the rest.
  if (isChunk && role !== 'leader') return { refusal: notLeaderRefusal(leader) };
  try {
    const commands = readCommands(request, assembler);
    if (commands === undefined) return {};
    const decodedCommands = readTransactions(commands);
    if (!context.access.isEnabled) return admitPut(context, { commands, decodedCommands });
    if (role !== 'leader') return { refusal: notLeaderRefusal(leader) };
    const batch = new WriteBatch(context, sender, request, decodedCommands);
    if (batch.check(false) === undefined) return admitPut(context, batch.attribute(commands));
    context.access.whenCurrent(isCurrent => {
      const retryRefusal = createRefusal(
        'REFUSAL_TRANSFERRING',
        'the leader checked permissions against outdated state; retry the request',
      );
      write({ requestId: request.requestId, refused: batch.check(isCurrent) ?? retryRefusal });
    });
    return {};
  } catch (error) {
    if (error instanceof InvalidTransactions) return { refusal: error.refusal };
    const reason = error instanceof NoRoomForChunk ? 'REFUSAL_OVERLOADED' : 'REFUSAL_INVALID';
    return { refusal: createRefusal(reason, getMalformedReason(error)) };
  }
}

function admitPut(
  context: ServerContext,
  {
    commands,
    decodedCommands,
  }: { commands: readonly Uint8Array[]; decodedCommands: readonly TransactCommand[] },
) {
  const sizeBytes = commands.reduce((sum, { length }) => sum + length, 0);
  const refusal =
    admissionToRefusal(
      checkDiskSpace(context, decodedCommands, sizeBytes) ??
        checkAdmission(context, decodedCommands),
    ) ?? checkAllowLists(context, decodedCommands);
  return refusal === undefined ? { commands, decodedCommands } : { refusal };
}

/** A follower's copy of the allow lists may be outdated, and it refuses the request anyway. */
const checkAllowLists = (
  { host, applyLoop }: ServerContext,
  commands: readonly TransactCommand[],
): Refused | undefined =>
  host.view().role === 'leader' ? refuseDisallowed(applyLoop.state.states, commands) : undefined;

function mirrorRequests(
  { textMirror, host }: ServerContext,
  commands: readonly TransactCommand[],
): void {
  if (textMirror === undefined || host.view().role !== 'leader') return;
  for (const command of commands) textMirror.requested(command);
}
