import type { ServerWritableStream } from '@grpc/grpc-js';

/**
 * Ends a stream with a message. `call.end(message)` would take it for metadata: nothing would be
 * sent, not even the end, and the client would wait until its patience is over.
 */
export function endWith<Reply>(call: ServerWritableStream<unknown, Reply>, last: Reply): void {
  call.write(last);
  call.end();
}
