import { EventEmitter } from 'node:events';
import test from 'ava';
import { QueryStream } from '../../../src/client/connection/query-stream.ts';
import type { QueriesRequest } from '../../../src/transport/generated/gossipraft/QueriesRequest.ts';

const query = { name: 'keys.range' };
const cluster = { clusterId: 'an-id', clusterName: 'test' };
const answer = (server: string) => ({ answer: { view: { server } } });

/** A stream that keeps what is written, and says what it is told to. */
class FakeCall extends EventEmitter {
  readonly messages: QueriesRequest[] = [];
  write(message: QueriesRequest): void {
    this.messages.push(message);
    this.emit('written');
  }
  cancel(): void {
    this.emit('error', new Error('cancelled'));
  }
  /** Answers the queries of the last message, in the order that is wanted. */
  answerLast(inOrder: (ids: readonly number[]) => readonly number[]): void {
    const ids = (this.messages.at(-1)?.queries ?? []).map(({ id }) => Number(id));
    const replies = inOrder(ids).map(id => ({ id, reply: answer(`n${id}`) }));
    this.emit('data', { replies });
  }
}

function streamOfFakes() {
  const calls: FakeCall[] = [];
  const open = () => {
    const call = new FakeCall();
    calls.push(call);
    return call;
  };
  const stream = new QueryStream(open as never, () => cluster);
  const written = () => new Promise(resolve => setImmediate(resolve));
  return { stream, calls, written };
}

test('queries of a turn share a message, and each gets its own answer', async t => {
  const { stream, calls, written } = streamOfFakes();
  const asked = [1, 2, 3].map(() => stream.ask(query, 10_000));
  await written();
  t.is(calls[0]?.messages.length, 1);
  t.like(calls[0]?.messages[0], cluster);
  calls[0]?.answerLast(ids => ids.toReversed());
  const servers = (await Promise.all(asked)).map(reply => reply.answer?.view?.server);
  t.deepEqual(servers, ['n1', 'n2', 'n3']);
});

test('with the stream those fail who wait for an answer on it, and the next one opens another', async t => {
  const { stream, calls, written } = streamOfFakes();
  const lost = stream.ask(query, 10_000);
  await written();
  const unsent = stream.ask(query, 10_000);
  calls[0]?.emit('error', new Error('the server has gone'));
  await t.throwsAsync(lost, { message: 'the server has gone' });
  await written();
  t.is(calls.length, 2);
  calls[1]?.answerLast(ids => ids);
  t.is((await unsent).answer?.view?.server, 'n2');
});

test('an answer that comes too late is for nobody, and harms nobody', async t => {
  const { stream, calls, written } = streamOfFakes();
  const late = stream.ask(query, 1);
  await written();
  await t.throwsAsync(late, { message: 'no answer in time' });
  calls[0]?.answerLast(ids => ids);
  const next = stream.ask(query, 10_000);
  await written();
  calls[0]?.answerLast(ids => ids);
  t.is((await next).answer?.view?.server, 'n2');
});
