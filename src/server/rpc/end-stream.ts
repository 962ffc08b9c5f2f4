import type { ServerWritableStream } from '@grpc/grpc-js';

/**
 * Ends a stream with a final message. `call.end(message)` would treat the message as metadata and
 * send nothing, not even the end of the stream, so the client would wait until its deadline.
 */
export function endWith<Reply>(call: ServerWritableStream<unknown, Reply>, last: Reply): void {
  call.write(last);
  call.end();
}
