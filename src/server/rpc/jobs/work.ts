import type { ServerDuplexStream } from '@grpc/grpc-js';
import { MalformedBytes } from '../../../common/codec/byte-reader.ts';
import { decode } from '../../../common/codec/codec.ts';
import { system } from '../../../common/platform/system.ts';
import { systemTimers } from '../../../common/scheduling/system-timers.ts';
import { mebibyte } from '../../../common/types.ts';
import { waitForEntry } from '../../../host/core/whole-state.ts';
import { needs } from '../../../machines/contract/permission.ts';
import { claimRequestCodec } from '../../../machines/jobs/operations/worker-operations.ts';
import { encodeQueryResult, executeQuery } from '../../../machines/runtime/query.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { WorkReply } from '../../../transport/generated/gossipraft/WorkReply.ts';
import type { WorkRequest__Output as WorkRequest } from '../../../transport/generated/gossipraft/WorkRequest.ts';
import { CountedWriter } from '../../../transport/grpc/counted-writer.ts';
import { toAccessRule } from '../../access/access-control.ts';
import { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { CallBuffers } from '../call-buffers.ts';
import { denyStream } from '../end-stream.ts';
import type { StreamHandler } from '../handlers.ts';
import { inlineMaxMs, waitToRead } from '../reads/wait-to-read.ts';
import { createRefusal, notLeaderRefusal } from '../rejections.ts';
import { AuthorizedClaims } from './claim-access.ts';
import { describeClaimedJobs } from './job-notes.ts';
import type { WorkStreams } from './work-streams.ts';

type Call = ServerDuplexStream<WorkRequest, WorkReply>;

/** Keep-alive interval. Clients presume the leader dead if the stream stays silent. */
const pingIntervalMs = 1000;
/** A client with more unread bytes is disconnected. It gets the same jobs when it reconnects. */
const backlogMaxBytes = 64 * mebibyte;
const replyOverheadBytes = 64;
const closeEvents = ['cancelled', 'error', 'close', 'end'] as const;

/** Handles Work: one stream that carries the claim requests of all workers of a client. */
export const createWorkHandler =
  (context: ServerContext, streams: WorkStreams) =>
  (call: Call): StreamHandler<WorkRequest> => {
    const sender = new RpcCaller(call);
    const { applyLoop } = context;
    // All claims that arrive during a half-applied entry are answered at its end, without a pause.
    const waitForTurn = (): void =>
      waitToRead(call, 'Work', () =>
        applyLoop.state.isMidEntry ? waitForEntry(applyLoop) : undefined,
      );
    const end = (ended: Refused): void => {
      if (call.writableEnded || call.cancelled) return;
      // `call.end(message)` would not send the message.
      call.write({ ended });
      call.end();
    };
    // Connect to the job dispatcher on the first message, which may be an empty handshake. Until
    // then, the client's cluster ID has not been checked.
    let connection: AuthorizedClaims | undefined;
    const handler: StreamHandler<WorkRequest> = {
      handle: request => {
        if (connection === undefined) {
          const streamKey = streams.add(handler);
          for (const event of closeEvents) call.on(event, () => streams.delete(streamKey));
          connection = connectToDispatcher(context, call, { streamKey, end });
        }
        // A repeated claim is answered with all of its jobs.
        const isSlow = systemTimers.slice(inlineMaxMs);
        const problem = handleRequest(connection, request, sender.forward(request.token));
        if (problem !== undefined) end(createRefusal('REFUSAL_INVALID', problem));
        else if (isSlow() || applyLoop.state.isMidEntry) waitForTurn();
      },
      reject: (_, refusal) => end(refusal),
    };
    waitForTurn();
    return handler;
  };

function connectToDispatcher(
  context: ServerContext,
  call: Call,
  { streamKey, end }: { readonly streamKey: string; readonly end: (ended: Refused) => void },
): AuthorizedClaims {
  const writer = new CountedWriter<WorkReply>(call, new CallBuffers(call, 'Work').open('response'));
  const write = (reply: WorkReply): void => {
    if (writer.waitingBytes > backlogMaxBytes) call.end();
    else writer.write(reply, replyOverheadBytes + (reply.jobs?.length ?? 0));
  };
  const connection = new AuthorizedClaims(context, {
    claimed: id => {
      try {
        write(toClaimedReply(context, id));
      } catch (error) {
        // Send an empty reply instead of failing the stream, which other workers share. The claimed
        // jobs are retried when their leases expire.
        context.onRequestError(error);
        write({ id });
      }
    },
    denied: (id, refusal) => write({ id, refused: refusal }),
    empty: id => write({ id }),
    ended: leader => end(notLeaderRefusal(leader)),
  });
  const pingTimer = system.setInterval(() => write({}), pingIntervalMs);
  const stopMonitoring = context.access.monitor(
    new RpcCaller(call),
    toAccessRule(needs.authenticated()),
    refusal => denyStream(call, refusal),
  );
  const stop = (): void => {
    stopMonitoring();
    system.clearTimeout(pingTimer);
    connection.close();
  };
  for (const event of closeEvents) call.on(event, stop);
  const { role, leader } = context.host.view();
  if (role === 'leader') write({ streamKey });
  else end(notLeaderRefusal(leader));
  return connection;
}

/** Passes a request to the dispatcher. Returns an error message if the request is malformed. */
function handleRequest(
  connection: AuthorizedClaims,
  { want: claimBytes, settle: stopWaitingId, settleFollows }: WorkRequest,
  caller: RpcCaller,
): string | undefined {
  try {
    if (claimBytes !== undefined)
      connection.claim(decode(claimRequestCodec, claimBytes), caller, { settleFollows });
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    return error.message;
  }
  if (stopWaitingId !== undefined) connection.stopWaiting(stopWaitingId);
  return undefined;
}

function toClaimedReply(context: ServerContext, claim: string): WorkReply {
  const { states } = context.applyLoop.state;
  const result = executeQuery(states, 'jobs.claimed', { claim }, context.queries.view());
  const { jobNotes } = describeClaimedJobs(context, result);
  return { id: claim, jobs: encodeQueryResult('jobs.claimed', result), jobNotes };
}
