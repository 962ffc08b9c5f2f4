import type { Writable } from 'node:stream';
import type { ServerDuplexStream, ServerWritableStream } from '@grpc/grpc-js';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { writeAccessStatus } from '../../transport/wire/access.ts';

/**
 * Ends a stream with a final message. `call.end(message)` would treat the message as metadata and
 * send nothing, not even the end of the stream, so the client would wait until its deadline.
 */
export function endStreamWith<Reply>(
  call: ServerWritableStream<unknown, Reply> | ServerDuplexStream<unknown, Reply>,
  finalReply: Reply,
): void {
  if (call.writableEnded) return;
  call.write(finalReply);
  call.end();
}

/** Ends a stream with the gRPC status of an access refusal. */
export function denyStream(call: Writable, refusal: Refused): void {
  if (!call.writableEnded) call.emit('error', writeAccessStatus(refusal));
}
