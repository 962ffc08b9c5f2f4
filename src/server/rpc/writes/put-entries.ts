import { Metadata, type ServerDuplexStream } from '@grpc/grpc-js';
import { system, type Timer } from '../../../common/platform/system.ts';
import { OverloadDetector } from '../../../common/resource-usage.ts';
import { scheduler } from '../../../common/scheduling/scheduler.ts';
import { systemTimers } from '../../../common/scheduling/system-timers.ts';
import { runUntil } from '../../../common/steps.ts';
import type { TransactCommand } from '../../../machines/runtime/command.ts';
import type { PutEntriesReply } from '../../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { PutEntriesRequest__Output as PutRequest } from '../../../transport/generated/gossipraft/PutEntriesRequest.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import { ServerEnd } from '../../../transport/local/message-pipe.ts';
import { ChunkAssembler, NoRoomForChunk } from '../../../transport/wire/chunks.ts';
import { isChunked, readCommands } from '../../../transport/wire/commands.ts';
import { getMalformedReason } from '../../../transport/wire/validate.ts';
import { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { CallBuffers } from '../call-buffers.ts';
import type { StreamHandler } from '../handlers.ts';
import type { WorkStreams } from '../jobs/work-streams.ts';
import { inlineMaxMs, waitToRead } from '../reads/wait-to-read.ts';
import { createRefusal, notLeaderRefusal } from '../rejections.ts';
import { refuseOtherAccount } from './owner-access.ts';
import { proposeInTurn, type ReplyStream } from './propose-writes.ts';
import { InvalidTransactions, readTransactionsInSteps } from './validate-commands.ts';
import { WriteBatch } from './write-access.ts';

type Call = ServerDuplexStream<PutRequest, PutEntriesReply>;
type PutStream = ReplyStream & {
  readonly assembler: ChunkAssembler;
  readonly sender: RpcCaller;
  pause(): void;
  resume(): void;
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
    const buffers = call instanceof ServerEnd ? undefined : new CallBuffers(call, 'PutEntries');
    const assembler = new ChunkAssembler(buffers?.open('upload'));
    let chunkTimer: Timer | undefined;
    let isClosed = false;
    const stop = (): void => {
      isClosed = true;
      system.clearTimeout(chunkTimer);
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
    const stream: PutStream = {
      assembler,
      sender,
      write,
      pause: () => call.pause(),
      resume: () => call.resume(),
      isClosed: () => isClosed,
      getAddress: () => call.getPeer(),
      fail: error => {
        context.onRequestError(error);
        call.end();
      },
    };
    return {
      handle: request => {
        system.clearTimeout(chunkTimer);
        const propose = (): void => handlePutRequest(context, request, stream);
        if (request.work.length === 0) propose();
        else
          context.dispatcher.batch(() => {
            workStreams.handle(request.work);
            propose();
          });
        if (!assembler.isWaiting) return;
        chunkTimer = system.setTimeout(() => {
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
  const receivedAtMs = context.requestTimes === undefined ? 0 : system.now();
  const { requestId, refusalsOnly, turnWaitMs } = request;
  const { role, leader } = context.host.view();
  const refuse = (refused: Refused): void => stream.write({ requestId, refused });
  // A follower rejects the first chunk, so that the client does not send the rest.
  if (request.piece !== null && role !== 'leader') {
    refuse(notLeaderRefusal(leader));
    return;
  }
  const commands = orRefuse(() => readCommands(request, stream.assembler), refuse);
  // More chunks may be expected.
  if (commands === undefined) return;
  const accept = (decodedCommands: readonly TransactCommand[]): void => {
    const batch = orRefuse(
      () => authorize(context, request, stream, { commands, decodedCommands }),
      refuse,
    );
    if (batch === undefined) return;
    const message = { requestId, refusalsOnly, turnWaitMs, receivedAtMs, commands: batch.commands };
    const refusal = proposeInTurn(context, message, batch.decodedCommands, stream);
    if (refusal !== undefined) refuse(refusal);
  };
  const steps = readTransactionsInSteps(commands);
  if (!isChunked(commands)) {
    // Even a small message can be slow to validate and to authorize.
    const isSlow = systemTimers.slice(inlineMaxMs);
    const step = orRefuse(() => runUntil(steps, isSlow), refuse);
    if (step === undefined) return;
    if (step.done) {
      accept(step.value);
      if (isSlow()) waitToRead(stream, 'PutEntries');
      return;
    }
  }
  // Later messages wait, which keeps the session's order and bounds the undecoded bytes.
  stream.pause();
  scheduler
    .run(
      commands.reduce((sum, { length }) => sum + length, 0),
      steps,
    )
    .then(accept, error => refuse(toRefusal(error)))
    .then(stream.resume, stream.fail);
}

function orRefuse<Value>(read: () => Value, refuse: (refused: Refused) => void): Value | undefined {
  try {
    return read();
  } catch (error) {
    refuse(toRefusal(error));
    return undefined;
  }
}

function toRefusal(error: unknown): Refused {
  if (error instanceof InvalidTransactions) return error.refusal;
  const reason = error instanceof NoRoomForChunk ? 'REFUSAL_OVERLOADED' : 'REFUSAL_INVALID';
  return createRefusal(reason, getMalformedReason(error));
}

type CommandBatch = {
  readonly commands: readonly Uint8Array[];
  readonly decodedCommands: readonly TransactCommand[];
};

/**
 * Returns the commands with the identities of their callers. If they are not allowed, it returns
 * undefined and sends the refusal, possibly later.
 */
function authorize(
  context: ServerContext,
  request: PutRequest,
  { sender, write }: PutStream,
  unattributed: CommandBatch,
): CommandBatch | undefined {
  const { requestId } = request;
  if (!context.access.isEnabled) {
    const refused = refuseOtherAccount(context, sender, unattributed.decodedCommands);
    if (refused === undefined) return unattributed;
    write({ requestId, refused });
    return undefined;
  }
  const { role, leader } = context.host.view();
  if (role !== 'leader') {
    write({ requestId, refused: notLeaderRefusal(leader) });
    return undefined;
  }
  const batch = new WriteBatch(context, sender, request, unattributed.decodedCommands);
  if (batch.check(false) === undefined) return batch.attribute(unattributed.commands);
  context.access.whenCurrent(isCurrent => {
    const retryRefusal = createRefusal(
      'REFUSAL_TRANSFERRING',
      'the leader checked permissions against outdated state; retry the request',
    );
    write({ requestId, refused: batch.check(isCurrent) ?? retryRefusal });
  });
  return undefined;
}
