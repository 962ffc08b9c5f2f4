import { EventEmitter } from 'node:events';
import test from 'ava';
import { QueryStream } from '../../../src/client/connection/query-stream.ts';
import type { QueriesRequest } from '../../../src/transport/generated/gossipraft/QueriesRequest.ts';

const query = { name: 'keys.range' };
const cluster = { clusterId: 'an-id', clusterName: 'test' };
const buildReply = (server: string) => ({ answer: { view: { server } } });

/** A fake gRPC call that records writes and replies on demand. */
class FakeCall extends EventEmitter {
  readonly messages: QueriesRequest[] = [];
  write(message: QueriesRequest): void {
    this.messages.push(message);
    this.emit('written');
  }
  cancel(): void {
    this.emit('error', new Error('cancelled'));
  }
  /** Replies to the queries of the last message in the given order. */
  answerLast(inOrder: (ids: readonly number[]) => readonly number[]): void {
    const ids = (this.messages.at(-1)?.queries ?? []).map(({ id }) => Number(id));
    const replies = inOrder(ids).map(id => ({ id, reply: buildReply(`n${id}`) }));
    this.emit('data', { replies });
  }
}

function createFakeStream() {
  const calls: FakeCall[] = [];
  const open = () => {
    const call = new FakeCall();
    calls.push(call);
    return call;
  };
  const stream = new QueryStream(open as never, () => cluster);
  const waitForFlush = () => new Promise(resolve => setImmediate(resolve));
  return { stream, calls, written: waitForFlush };
}

test('queries made in the same event-loop iteration are batched into one message, and each gets its own reply', async t => {
  const { stream, calls, written: waitForFlush } = createFakeStream();
  const replies = [1, 2, 3].map(() => stream.query(query, 10_000));
  await waitForFlush();
  t.is(calls[0]?.messages.length, 1);
  t.like(calls[0]?.messages[0], cluster);
  calls[0]?.answerLast(ids => ids.toReversed());
  const servers = (await Promise.all(replies)).map(reply => reply.answer?.view?.server);
  t.deepEqual(servers, ['n1', 'n2', 'n3']);
});

test('when its gRPC stream fails, QueryStream rejects the queries already sent and sends the queued ones on a new stream', async t => {
  const { stream, calls, written: waitForFlush } = createFakeStream();
  const sentQuery = stream.query(query, 10_000);
  await waitForFlush();
  const unsentQuery = stream.query(query, 10_000);
  calls[0]?.emit('error', new Error('the server has gone'));
  await t.throwsAsync(sentQuery, { message: 'the server has gone' });
  await waitForFlush();
  t.is(calls.length, 2);
  calls[1]?.answerLast(ids => ids);
  t.is((await unsentQuery).answer?.view?.server, 'n2');
});

test('a query reply that arrives after the timeout is ignored and does not affect later queries', async t => {
  const { stream, calls, written: waitForFlush } = createFakeStream();
  const timedOutQuery = stream.query(query, 1);
  await waitForFlush();
  await t.throwsAsync(timedOutQuery, { message: 'the query timed out' });
  calls[0]?.answerLast(ids => ids);
  const nextQuery = stream.query(query, 10_000);
  await waitForFlush();
  calls[0]?.answerLast(ids => ids);
  t.is((await nextQuery).answer?.view?.server, 'n2');
});

test('small results pass large ones, and the stream is paused until the large ones are delivered', async t => {
  const { stream, calls, written } = createFakeStream();
  const order: (number | string)[] = [];
  const replies = [1, 2, 3].map(id => stream.query(query, 10_000).then(() => order.push(id)));
  await written();
  const toReply = (id: number, bytes: number) => ({
    id,
    reply: { answer: { fields: Buffer.alloc(bytes) } },
  });
  Object.assign(calls[0] ?? {}, {
    pause: () => order.push('pause'),
    resume: () => order.push('resume'),
  });
  calls[0]?.emit('data', { replies: [toReply(1, 5000), toReply(2, 5000), toReply(3, 10)] });
  await Promise.all(replies);
  t.deepEqual(order, ['pause', 3, 1, 'resume', 2]);
});
