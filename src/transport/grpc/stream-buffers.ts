import type { Http2Session, Http2Stream } from 'node:http2';
import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js';
import {
  type BufferHolder,
  type BufferStage,
  uncountedMaxBytes,
} from '../../common/memory/buffer-holder.ts';
import { countUpload } from '../../common/memory/count-upload.ts';
import { getBufferBudget } from '../../common/memory/process-budget.ts';
import type { Ports } from '../../common/memory/send-queues.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { type BaseCall, findBaseCall } from './internals.ts';
import { ReceiveWindow } from './receive-window.ts';

const peerPathPrefix = '/gossipraft.ServerToServer/';
const clientPathPrefix = '/gossipraft.ClientToServer/';
/** Decoding a shorter request takes less than a millisecond. */
const inlineDecodeMaxBytes = 16 * 1024;
const connectionsBySession = new WeakMap<Http2Session, Ports>();
const windowsBySession = new WeakMap<Http2Session, ReceiveWindow>();

/**
 * Resets a stream and discards its unsent data. A gRPC status would wait behind that data. Clients
 * report INTERNAL, which does not tell them that a write had no effect.
 */
export function resetStream(stream: Http2Stream): void {
  stream.on('error', () => undefined).destroy(new Error('the client has stalled'));
}

/** Returns how to identify and end a handler's call, or undefined if it has no socket. */
export function findCallStream(call: object): { connection: Ports; evict(): void } | undefined {
  const inner = findBaseCall(call);
  return inner && describeStream(inner);
}

function describeStream(call: BaseCall): { connection: Ports; evict(): void } {
  const { session } = call.stream;
  const connection = (session && connectionsBySession.get(session)) ?? call.getConnectionInfo();
  if (session !== undefined) connectionsBySession.set(session, connection);
  return { connection, evict: () => resetStream(call.stream) };
}

/**
 * Counts half-received requests and unsent replies in the buffer budget, and lets large requests take
 * turns.
 */
export const countBuffers: ServerInterceptor = ({ path, requestStream, responseStream }, call) => {
  const baseCall = findBaseCall(call);
  if (baseCall === undefined) return call as ServerInterceptingCall;
  const open = (stage: BufferStage): BufferHolder => {
    const caller = call.getConnectionInfo().remoteAddress ?? 'an unknown address';
    const describe = () => ({ caller, request: path.slice(path.lastIndexOf('/') + 1) });
    return getBufferBudget().open({ ...describeStream(baseCall), describe }, stage);
  };
  const isPeer = path.startsWith(peerPathPrefix);
  const window = isPeer ? undefined : findWindow(baseCall);
  if (requestStream) window?.addRequestStream(baseCall.stream);
  countRequests(baseCall, open, isPeer, window);
  if (!isPeer) decodeInTurns(baseCall, open);
  // The handlers of our own streams count their replies, including those that grpc-js has queued.
  if (!isPeer && !(responseStream && path.startsWith(clientPathPrefix)))
    countReplies(baseCall, open);
  // grpc-js needs only the interface, so calls avoid the cost of a wrapper.
  return call as ServerInterceptingCall;
};

function findWindow(call: BaseCall): ReceiveWindow | undefined {
  const { session } = call.stream;
  if (session === undefined) return undefined;
  let window = windowsBySession.get(session);
  if (window === undefined) {
    const caller = call.getConnectionInfo().remoteAddress ?? 'an unknown address';
    window = new ReceiveWindow(session, getBufferBudget(), {
      connection: describeStream(call).connection,
      describe: () => ({ caller, request: 'an upload' }),
      evict: () => session.destroy(),
    });
    windowsBySession.set(session, window);
  }
  return window;
}

function countRequests(
  { stream, decoder }: BaseCall,
  open: (stage: BufferStage) => BufferHolder,
  isPeer: boolean,
  window: ReceiveWindow | undefined,
): void {
  let upload: { readonly holder: BufferHolder; readonly message: object } | undefined;
  const finish = (): void => {
    upload?.holder.close();
    upload = undefined;
  };
  stream.on('close', finish).on('data', ({ length }: Buffer) => {
    window?.count(length);
    const { readMessageSize: expectedBytes, readMessageRemaining, readPartialMessage } = decoder;
    if (readMessageRemaining === 0 || upload?.message !== readPartialMessage) finish();
    const receivedBytes = expectedBytes - readMessageRemaining;
    if (readMessageRemaining === 0 || receivedBytes <= uncountedMaxBytes || stream.destroyed)
      return;
    upload ??= { holder: open('upload'), message: readPartialMessage };
    // Clients must not be able to delay a peer's message.
    if (isPeer) upload.holder.resize(receivedBytes);
    countUpload(upload.holder, stream, { receivedBytes, expectedBytes });
  });
}

function decodeInTurns(call: BaseCall, open: (stage: BufferStage) => BufferHolder): void {
  const { stream, decompressAndMaybePush: decode } = call;
  call.decompressAndMaybePush = async entry => {
    const { length } = entry.compressedMessage;
    if (length > inlineDecodeMaxBytes) {
      const holder = open('request');
      holder.add(length);
      await scheduler.admit(length);
      holder.close();
      if (stream.destroyed) return;
    }
    await decode.call(call, entry);
  };
}

function countReplies(call: BaseCall, open: (stage: BufferStage) => BufferHolder): void {
  const { stream, sendMessage } = call;
  call.sendMessage = (message, onFlushed) => {
    let holder: BufferHolder | undefined;
    const release = (): void => holder?.close();
    sendMessage.call(call, message, () => {
      stream.off('close', release);
      release();
      onFlushed();
    });
    if (stream.writableLength <= uncountedMaxBytes || stream.destroyed) return;
    holder = open('result');
    holder.setState('awaitsClient');
    holder.add(stream.writableLength);
    stream.once('close', release);
  };
}
