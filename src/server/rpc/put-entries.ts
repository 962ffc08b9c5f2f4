import { Metadata, type ServerDuplexStream } from '@grpc/grpc-js';
import { checkAdmission } from '../../host/core/admission.ts';
import type { PutEntriesReply } from '../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { PutEntriesRequest__Output as PutRequest } from '../../transport/generated/gossipraft/PutEntriesRequest.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import {
  ChunkAssembler,
  type ReassemblyBudget,
  ReassemblyBudgetExceeded,
  reassembledMaxBytes,
} from '../../transport/wire/chunks.ts';
import { readCommands } from '../../transport/wire/commands.ts';
import { getMalformedReason } from '../../transport/wire/validate.ts';
import { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { StreamHandler } from './handlers.ts';
import {
  notLeader,
  refused,
  refusedAdmission,
  refusedByCore,
  refusedByDisk,
} from './rejections.ts';
import {
  InvalidTransactions,
  readTransactions,
  type TransactCommand,
} from './validate-commands.ts';
import { WriteBatch } from './write-access.ts';

type Call = ServerDuplexStream<PutRequest, PutEntriesReply>;
type PutStream = {
  readonly assembly: ChunkAssembler;
  readonly sender: RpcCaller;
  readonly write: (reply: PutEntriesReply) => void;
};

/** Maximum number of replies buffered for a client that is not reading. */
const replyBacklogMaxMessages = 1000;
/** Memory for partially received chunked requests, shared by all clients. */
const reassemblyMaxBytes = 4 * reassembledMaxBytes;

/** A client that sends no further chunk within this time is disconnected to free its memory. */
const defaultChunkTimeoutMs = 30_000;

/** Handles PutEntries: proposes the commands of each message as one batch. */
export function putEntries(
  context: ServerContext,
  chunkTimeoutMs = defaultChunkTimeoutMs,
): (call: Call) => StreamHandler<PutRequest> {
  const budget: ReassemblyBudget = { usedBytes: 0, maxBytes: reassemblyMaxBytes };
  return call => {
    call.sendMetadata(new Metadata());
    const sender = new RpcCaller(call);
    const assembly = new ChunkAssembler(budget);
    let chunkTimer: NodeJS.Timeout | undefined;
    const stop = (): void => {
      clearTimeout(chunkTimer);
      assembly.drop();
    };
    call.on('error', stop);
    call.on('cancelled', stop);
    call.on('close', stop);
    const write = (reply: PutEntriesReply): void => {
      if (call.writableEnded) return;
      if (call.writableLength > replyBacklogMaxMessages) call.end();
      else call.write(reply);
    };
    return {
      handle: request => {
        clearTimeout(chunkTimer);
        put(context, request, { assembly, sender, write });
        if (!assembly.isWaiting) return;
        chunkTimer = setTimeout(() => {
          stop();
          call.end();
        }, chunkTimeoutMs);
      },
      reject: ({ requestId }, refusal) => write({ requestId, refused: refusal }),
    };
  };
}

function put(context: ServerContext, request: PutRequest, stream: PutStream): void {
  const { write } = stream;
  const { requestId, refusalsOnly } = request;
  const { requestTimes } = context;
  const receivedAtMs = requestTimes === undefined ? 0 : performance.now();
  const { commands, decoded, refusal } = readPut(context, request, stream);
  if (refusal !== undefined) write({ requestId, refused: refusal });
  if (commands === undefined) return;
  mirrorRequests(context, decoded ?? []);
  // The commands are accepted or rejected together, so the first result applies to all.
  let isAnswered = false;
  context.dispatcher.propose(commands, decoded ?? [], result => {
    if (result.type === 'appended') requestTimes?.proposed(result.position.index, receivedAtMs);
    if (isAnswered) return;
    isAnswered = true;
    if (result.type !== 'appended') write({ requestId, refused: refusedByCore(result) });
    else if (!refusalsOnly) write({ requestId, accepted: result.position });
  });
}

/**
 * Decodes, validates and authorizes a request. Returns an empty object if more chunks are expected,
 * or if authorization failed, in which case this function sends the refusal later.
 */
function readPut(
  context: ServerContext,
  request: PutRequest,
  { assembly, sender, write }: PutStream,
): {
  readonly commands?: readonly Uint8Array[];
  readonly decoded?: readonly TransactCommand[];
  readonly refusal?: Refused;
} {
  const { role, leader } = context.host.view();
  const isChunk = request.piece !== null;
  // A follower rejects the first chunk, so that the client does not send the rest.
  if (isChunk && role !== 'leader') return { refusal: notLeader(leader) };
  try {
    const commands = readCommands(request, assembly);
    if (commands === undefined) return {};
    const decoded = readTransactions(commands);
    if (!context.access.isEnabled) return admitPut(context, { commands, decoded });
    if (role !== 'leader') return { refusal: notLeader(leader) };
    const batch = new WriteBatch(context, sender, request, decoded);
    if (batch.check(false) === undefined) return admitPut(context, batch.attribute(commands));
    context.access.whenCurrent(isCurrent => {
      const retry = refused(
        'REFUSAL_TRANSFERRING',
        'the leader checked permissions against outdated state; retry the request',
      );
      write({ requestId: request.requestId, refused: batch.check(isCurrent) ?? retry });
    });
    return {};
  } catch (error) {
    if (error instanceof InvalidTransactions) return { refusal: error.refusal };
    const reason =
      error instanceof ReassemblyBudgetExceeded ? 'REFUSAL_OVERLOADED' : 'REFUSAL_INVALID';
    return { refusal: refused(reason, getMalformedReason(error)) };
  }
}

function admitPut(
  context: ServerContext,
  { commands, decoded }: { commands: readonly Uint8Array[]; decoded: readonly TransactCommand[] },
) {
  const refusal = refusedByDisk(context) ?? refusedAdmission(checkAdmission(context, decoded));
  return refusal === undefined ? { commands, decoded } : { refusal };
}

function mirrorRequests(
  { textMirror, host }: ServerContext,
  commands: readonly TransactCommand[],
): void {
  if (textMirror === undefined || host.view().role !== 'leader') return;
  for (const command of commands) textMirror.requested(command);
}
