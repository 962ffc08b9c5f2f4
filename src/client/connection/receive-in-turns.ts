import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { rowsPerStep } from '../../common/steps.ts';
import type { WatchReply__Output as WatchReply } from '../../transport/generated/gossipraft/WatchReply.ts';

/**
 * Makes a large reply of a watch wait for its turn, because decoding and delivering it takes
 * milliseconds. Unlike pausing the stream, this does not let gRPC read further replies meanwhile.
 */
export const receiveChangesInTurns: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), {
    start: (metadata, _, next) =>
      next(metadata, {
        onReceiveMessage: (reply: WatchReply, deliver: (reply: WatchReply) => void) => {
          if (reply.changes.length <= rowsPerStep) deliver(reply);
          else void scheduler.admit('changes').then(() => deliver(reply));
        },
      }),
  });
