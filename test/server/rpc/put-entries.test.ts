import { EventEmitter } from 'node:events';
import test from 'ava';
import { ConditionMonitor } from '../../../src/common/conditions/monitor.ts';
import { createClientHandlers } from '../../../src/server/rpc/client-service.ts';
import { putEntries } from '../../../src/server/rpc/put-entries.ts';
import { WorkStreams } from '../../../src/server/rpc/work-streams.ts';
import type { PutEntriesReply } from '../../../src/transport/generated/gossipraft/PutEntriesReply.ts';
import { chunkMaxBytes, reassembledMaxBytes } from '../../../src/transport/wire/chunks.ts';

const chunk = Buffer.alloc(chunkMaxBytes);
const chunksPerRequest = reassembledMaxBytes / chunkMaxBytes;

/** Returns a function that opens PutEntries streams to one leader and records their replies. */
function createStreamFactory() {
  const cluster = { clusterId: 'an-id', clusterName: 'test' };
  const context = {
    conditions: new ConditionMonitor(undefined),
    cluster: () => cluster,
    host: { view: () => ({ role: 'leader' }) },
  };
  const handlers = createClientHandlers(context as never);
  return () => {
    const replies: PutEntriesReply[] = [];
    const call = Object.assign(new EventEmitter(), {
      sendMetadata: () => undefined,
      write: (reply: PutEntriesReply) => replies.push(reply),
      end: () => undefined,
      writableLength: 0,
    });
    handlers.PutEntries(call as never);
    const send = (index: number): boolean =>
      call.emit('data', {
        ...cluster,
        requestId: 1,
        commands: [chunk],
        work: [],
        piece: { offset: index * chunkMaxBytes, totalBytes: reassembledMaxBytes },
      });
    return { send, replies, close: () => call.emit('close') };
  };
}

test('PutEntries rejects chunks as overloaded while the buffer for reassembling chunked requests is full', t => {
  const openStream = createStreamFactory();
  // Four clients nearly fill the memory by sending all but their last chunk.
  const others = [1, 2, 3, 4].map(openStream);
  for (const { send } of others) {
    for (let index = 0; index < chunksPerRequest - 1; index += 1) send(index);
  }
  const lateStream = openStream();
  for (let index = 0; index < 5; index += 1) lateStream.send(index);
  t.is(lateStream.replies.length, 1);
  t.is(lateStream.replies[0]?.refused?.reason, 'REFUSAL_OVERLOADED');
  lateStream.send(0);
  t.is(lateStream.replies.length, 1, 'the rejected request has released its memory');
  others[0]?.close();
  for (let index = 1; index < 5; index += 1) lateStream.send(index);
  t.is(lateStream.replies.length, 1, 'a closed stream has released its memory');
});

test('the PutEntries RPC closes the stream after a timeout when the client sends only the first chunk of a multi-chunk request', async t => {
  const context = {
    conditions: new ConditionMonitor(undefined),
    host: { view: () => ({ role: 'leader' }) },
  };
  const call = Object.assign(new EventEmitter(), { sendMetadata: () => undefined });
  const ended = new Promise<void>(resolve => Object.assign(call, { end: resolve }));
  const { handle } = putEntries(context as never, new WorkStreams(), 10)(call as never);
  const piece = { offset: 0, totalBytes: reassembledMaxBytes };
  handle({ requestId: 1, commands: [chunk], piece, work: [] } as never);
  await t.notThrowsAsync(ended);
});
