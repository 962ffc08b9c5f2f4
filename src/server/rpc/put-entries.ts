import { Metadata, type ServerDuplexStream } from '@grpc/grpc-js';
import { notAdmitted } from '../../host/core/admission.ts';
import type { PutEntriesReply } from '../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { PutEntriesRequest__Output as PutRequest } from '../../transport/generated/gossipraft/PutEntriesRequest.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { Assembly, NoRoomForParts, type Room, wholeMaxBytes } from '../../transport/wire/chunks.ts';
import { readCommands } from '../../transport/wire/commands.ts';
import { reasonOf } from '../../transport/wire/validate.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { Conversation } from './handlers.ts';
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

type Call = ServerDuplexStream<PutRequest, PutEntriesReply>;

/** Maximum number of replies buffered for a client that is not reading. */
const replyBacklogMaxMessages = 1000;
/** Memory for partially received chunked requests, shared by all clients. */
const roomMaxBytes = 4 * wholeMaxBytes;

/** A client that sends no further chunk within this time is disconnected to free its memory. */
const usualNextPartMs = 30_000;

/** Handles PutEntries: proposes the commands of each message as one batch. */
export function putEntries(
  context: ServerContext,
  nextPartMs = usualNextPartMs,
): (call: Call) => Conversation<PutRequest> {
  const room: Room = { usedBytes: 0, maxBytes: roomMaxBytes };
  return call => {
    call.sendMetadata(new Metadata());
    const assembly = new Assembly(room);
    let nextPart: NodeJS.Timeout | undefined;
    const stop = (): void => {
      clearTimeout(nextPart);
      assembly.drop();
    };
    call.on('error', stop);
    call.on('cancelled', stop);
    call.on('close', stop);
    const write = (reply: PutEntriesReply): void => {
      if (call.writableLength > replyBacklogMaxMessages) call.end();
      else call.write(reply);
    };
    return {
      take: request => {
        clearTimeout(nextPart);
        put(context, request, assembly, write);
        if (!assembly.isWaiting) return;
        nextPart = setTimeout(() => {
          stop();
          call.end();
        }, nextPartMs);
      },
      refuse: ({ requestId }, refusal) => write({ requestId, refused: refusal }),
    };
  };
}

function put(
  context: ServerContext,
  request: PutRequest,
  assembly: Assembly,
  write: (reply: PutEntriesReply) => void,
): void {
  const { requestId, refusalsOnly } = request;
  const { requestTimes } = context;
  const receivedAtMs = requestTimes === undefined ? 0 : performance.now();
  const { commands, read, refusal } = readPut(context, request, assembly);
  if (refusal !== undefined) write({ requestId, refused: refusal });
  if (commands === undefined) return;
  noteRequests(context, read ?? []);
  // The commands are accepted or rejected together, so the first result applies to all.
  let isAnswered = false;
  context.dispatcher.propose(commands, read ?? [], answer => {
    if (answer.type === 'appended') requestTimes?.proposed(answer.position.index, receivedAtMs);
    if (isAnswered) return;
    isAnswered = true;
    if (answer.type !== 'appended') write({ requestId, refused: refusedByCore(answer) });
    else if (!refusalsOnly) write({ requestId, accepted: answer.position });
  });
}

/** Decodes and validates a request. Returns an empty object while chunks are still missing. */
function readPut(
  context: ServerContext,
  request: PutRequest,
  assembly: Assembly,
): {
  readonly commands?: readonly Uint8Array[];
  readonly read?: readonly TransactCommand[];
  readonly refusal?: Refused;
} {
  const { role, leader } = context.host.view();
  const isPart = request.piece !== null;
  // A follower rejects the first chunk, so that the client does not send the rest.
  if (isPart && role !== 'leader') return { refusal: notLeader(leader) };
  try {
    const commands = readCommands(request, assembly);
    if (commands === undefined) return {};
    const read = readTransactions(commands);
    const refusal = refusedByDisk(context) ?? refusedAdmission(notAdmitted(context, read));
    return refusal === undefined ? { commands, read } : { refusal };
  } catch (error) {
    if (error instanceof InvalidTransactions) return { refusal: error.refusal };
    const reason = error instanceof NoRoomForParts ? 'REFUSAL_OVERLOADED' : 'REFUSAL_INVALID';
    return { refusal: refused(reason, reasonOf(error)) };
  }
}

function noteRequests(
  { textRecords, host }: ServerContext,
  commands: readonly TransactCommand[],
): void {
  if (textRecords === undefined || host.view().role !== 'leader') return;
  for (const command of commands) textRecords.requested(command);
}
