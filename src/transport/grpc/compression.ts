import { deflate } from 'node:zlib';
import type { Metadata } from '@grpc/grpc-js';
import { findBaseCall } from './internals.ts';

/*
 * gRPC's message compression for replies. grpc-js inflates them, within its limit on the size of a
 * message, but its server cannot produce them.
 */

/** A smaller message gains less than the delay of the thread pool costs. */
const compressedMinBytes = 4096;
/** The fastest level removes four fifths of typical JSON. */
const deflateOptions = { level: 1, chunkSize: 64 * 1024 };
/** A message that keeps this share of its size is incompressible, and the next ones are not tried. */
const usefulRatioMax = 0.9;
const skippedAfterFailure = 16;
const frameHeaderBytes = 5;

/**
 * Compresses a handler's large replies off the event loop, while `isWanted` returns true. The caller
 * must send `metadata` before the first reply.
 */
export function compressReplies(call: object, metadata: Metadata, isWanted: () => boolean): void {
  const baseCall = findBaseCall(call);
  if (baseCall?.serializeMessage === undefined) return;
  metadata.set('grpc-encoding', 'deflate');
  const serialize = baseCall.serializeMessage.bind(baseCall);
  const send = baseCall.sendMessage.bind(baseCall);
  let skipCount = 0;
  baseCall.serializeMessage = frame => frame as Buffer;
  // A handler's stream passes on one message at a time, so they stay in order.
  baseCall.sendMessage = (message, onFlushed) => {
    const frame = serialize(message);
    const isCandidate = frame.length >= compressedMinBytes && isWanted();
    if (isCandidate) skipCount -= 1;
    if (!isCandidate || skipCount >= 0) return send(frame, onFlushed);
    deflate(frame.subarray(frameHeaderBytes), deflateOptions, (error, bytes) => {
      const isUseful = error === null && bytes.length < usefulRatioMax * frame.length;
      skipCount = isUseful ? 0 : skippedAfterFailure;
      send(isUseful ? toCompressedFrame(bytes) : frame, onFlushed);
    });
  };
}

function toCompressedFrame(bytes: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(frameHeaderBytes + bytes.length);
  frame.writeUInt8(1, 0);
  frame.writeUInt32BE(bytes.length, 1);
  bytes.copy(frame, frameHeaderBytes);
  return frame;
}
