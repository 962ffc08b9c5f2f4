import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { system } from '../../common/platform/system.ts';

/**
 * grpc-js 1.14 starts a call a few microtasks after it is made, even if it was cancelled meanwhile.
 * Its stream would stay open at both ends, and buffer what the server sends.
 */
export const repeatCancel: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), {
    cancel(next) {
      next();
      system.setImmediate(next);
    },
  });
