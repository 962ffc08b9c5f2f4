import type { ServerDuplexStream } from '@grpc/grpc-js';
import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { decode } from '../../common/codec/codec.ts';
import { mebibyte } from '../../common/types.ts';
import type { Desk } from '../../host/jobs/dispatcher.ts';
import { takerShape } from '../../machines/jobs/worker-operations.ts';
import { answerQuery, encodeAnswer } from '../../machines/runtime/query.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { WorkReply } from '../../transport/generated/gossipraft/WorkReply.ts';
import type { WorkRequest__Output as WorkRequest } from '../../transport/generated/gossipraft/WorkRequest.ts';
import { CountedWriter } from '../../transport/grpc/counted-writer.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { Conversation } from './handlers.ts';
import { notLeader, refused } from './rejections.ts';

type Call = ServerDuplexStream<WorkRequest, WorkReply>;

/** Who hears nothing for long takes the leader for dead. */
const pingIntervalMs = 1000;
/** Of jobs that wait for a client that does not read; it finds them again when it comes back. */
const backlogMaxBytes = 64 * mebibyte;
const replyOverheadBytes = 64;

/** Work: one client server, and all workers that ask it for jobs. */
export const work =
  (context: ServerContext) =>
  (call: Call): Conversation<WorkRequest> => {
    const end = (ended: Refused): void => {
      if (call.writableEnded || call.cancelled) return;
      // What `end` is given is no message: nobody would hear it.
      call.write({ ended });
      call.end();
    };
    // The first message may be nothing but a greeting: from then on it is known which cluster is
    // meant, and the leader answers it.
    let desk: Desk | undefined;
    return {
      take: request => {
        desk ??= openDesk(context, call, end);
        const problem = obey(desk, request);
        if (problem !== undefined) end(refused('REFUSAL_INVALID', problem));
      },
      refuse: (_, refusal) => end(refusal),
    };
  };

function openDesk(context: ServerContext, call: Call, end: (ended: Refused) => void): Desk {
  const writer = new CountedWriter<WorkReply>(call);
  const write = (reply: WorkReply): void => {
    if (writer.waitingBytes > backlogMaxBytes) call.end();
    else writer.write(reply, replyOverheadBytes + (reply.jobs?.length ?? 0));
  };
  const desk = context.dispatcher.open({
    handed: id => {
      try {
        write({ id, jobs: jobsOf(context, id) });
      } catch (error) {
        // Other workers share the stream. These jobs are retried when their leases expire.
        context.onRequestError(error);
        write({ id });
      }
    },
    empty: id => write({ id }),
    ended: leader => end(notLeader(leader)),
  });
  const pinging = setInterval(() => write({}), pingIntervalMs);
  const stop = (): void => {
    clearInterval(pinging);
    desk.close();
  };
  for (const event of ['cancelled', 'error', 'close', 'end'] as const) call.on(event, stop);
  const { role, leader } = context.host.view();
  if (role === 'leader') write({});
  else end(notLeader(leader));
  return desk;
}

/** Tells what is wrong with a request that cannot be understood. */
function obey(desk: Desk, { want, settle }: WorkRequest): string | undefined {
  try {
    if (want !== undefined) desk.want(decode(takerShape, want));
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    return error.message;
  }
  if (settle !== undefined) desk.settle(settle);
  return undefined;
}

function jobsOf({ applyLoop, queries }: ServerContext, claim: string): Buffer {
  const { states } = applyLoop.state;
  const answer = answerQuery(states, 'jobs.claimed', { claim }, queries.view());
  return encodeAnswer('jobs.claimed', answer);
}
