import { once } from 'node:events';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { Metadata, status } from '@grpc/grpc-js';
import test from 'ava';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import {
  completeAckReply,
  completePutRequest,
  recodeReply,
  recodeRequest,
} from '../../../src/transport/local/defaults.ts';
import { MessagePipe, type ServerEnd } from '../../../src/transport/local/message-pipe.ts';
import { readAccessStatus, writeAccessStatus } from '../../../src/transport/wire/access.ts';

const start = (handle: (call: ServerEnd) => void) =>
  new MessagePipe(handle, {
    metadata: new Metadata(),
    completeRequest: request => request,
    completeReply: reply => reply,
    enter: run => run(),
  });

test('a pipe delivers in order, never within the write, and ends after the last reply', async t => {
  const received: number[] = [];
  const pipe = start(call =>
    call.on('data', (request: number) => {
      received.push(request);
      call.write(-request);
      if (request === 2) call.end();
    }),
  );
  pipe.on('data', reply => received.push(reply));
  await nextIteration();
  for (const request of [1, 2]) pipe.write(request);
  t.deepEqual(received, []);
  await once(pipe, 'end');
  t.deepEqual(
    received.filter(n => n > 0),
    [1, 2],
  );
  t.deepEqual(
    received.filter(n => n < 0),
    [-1, -2],
  );
});

test('a paused end of a pipe holds back the sender until it resumes', async t => {
  const pipe = start(call => call.pause());
  let flushedCount = 0;
  for (let request = 0; request < 100; request += 1)
    pipe.write(request, () => {
      flushedCount += 1;
    });
  await nextIteration();
  t.is(flushedCount, 0);
  pipe.server.resume();
  await nextIteration();
  t.is(flushedCount, 100);
});

test('a denial reaches the client of a pipe with its status and reason', async t => {
  const refusal = { reason: 'REFUSAL_UNAUTHENTICATED', detail: 'revoked' } as const;
  const pipe = start(call => call.emit('error', writeAccessStatus(refusal)));
  const [error] = await once(pipe, 'error');
  t.like(error, { code: status.UNAUTHENTICATED });
  t.like(readAccessStatus(error), refusal);
});

test('cancelling a pipe notifies both ends and drops undelivered requests', async t => {
  const pipe = start(call => call.on('data', () => t.fail('a message was delivered')).pause());
  await nextIteration();
  pipe.write(1);
  pipe.cancel();
  const [[error]] = await Promise.all([once(pipe, 'error'), once(pipe.server, 'cancelled')]);
  t.like(error, { code: status.CANCELLED });
});

/** Leaves out the names of the set `oneof` members, which no handler reads. */
const toPlain = (message: unknown): unknown =>
  JSON.parse(JSON.stringify(message, (key, value) => (/^_|^word$/.test(key) ? undefined : value)));

test('the messages of a write get the defaults that Protobuf would fill in', t => {
  const { PutEntries, AckEntries } = ClientToServer.service;
  const work = [{}, { streamKey: 'a', request: { settle: 'b' } }];
  for (const request of [{}, { requestId: 1, turnWaitMs: 0, tokens: ['t'], work }])
    t.deepEqual(toPlain(completePutRequest(request)), toPlain(recodeRequest(PutEntries, request)));
  const acks = [{ sequence: 1, position: { term: 1, index: 2 }, result: Buffer.of(1) }];
  for (const reply of [{}, { acks }])
    t.deepEqual(toPlain(completeAckReply(reply)), toPlain(recodeReply(AckEntries, reply)));
});
