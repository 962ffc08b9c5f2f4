import { EventEmitter } from 'node:events';
import { Metadata } from '@grpc/grpc-js';
import test from 'ava';
import { ConditionMonitor } from '../../../src/common/conditions/monitor.ts';
import { getBufferBudget } from '../../../src/common/memory/process-budget.ts';
import { createClientHandlers } from '../../../src/server/rpc/client-service.ts';
import { WorkStreams } from '../../../src/server/rpc/jobs/work-streams.ts';
import { putEntries } from '../../../src/server/rpc/writes/put-entries.ts';
import type { PutEntriesReply } from '../../../src/transport/generated/gossipraft/PutEntriesReply.ts';
import { chunkMaxBytes, reassembledMaxBytes } from '../../../src/transport/wire/chunks.ts';
import { createOwner } from '../../common/memory/test-budget.ts';

const chunk = Buffer.alloc(chunkMaxBytes);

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
      metadata: new Metadata(),
      getPeer: () => '127.0.0.1:1',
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

test.serial(
  'PutEntries rejects chunks as overloaded while other uploads fill the buffer budget',
  t => {
    const openStream = createStreamFactory();
    const budget = getBufferBudget();
    const uploads = budget.open(createOwner(), 'upload');
    t.teardown(() => uploads.close());
    uploads.add(budget.maxBytes - 2 * chunkMaxBytes);
    const [other, lateStream] = [openStream(), openStream()];
    for (let index = 0; index < 2; index += 1) other.send(index);
    for (let index = 0; index < 2; index += 1) lateStream.send(index);
    t.is(lateStream.replies.length, 1);
    t.is(lateStream.replies[0]?.refused?.reason, 'REFUSAL_OVERLOADED');
    t.is(budget.usedBytes, budget.maxBytes, 'the rejected request has released its memory');
    other.close();
    for (let index = 0; index < 5; index += 1) lateStream.send(index);
    t.is(lateStream.replies.length, 1, 'a closed stream has released its memory');
    lateStream.close();
  },
);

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
