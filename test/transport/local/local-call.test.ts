import { once } from 'node:events';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { Metadata, status } from '@grpc/grpc-js';
import test from 'ava';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { type LocalServerCall, startLocalCall } from '../../../src/transport/local/local-call.ts';
import { readAccessStatus, writeAccessStatus } from '../../../src/transport/wire/access.ts';

const start = (handle: (call: LocalServerCall) => void) =>
  startLocalCall(ClientToServer.service.PutEntries as never, handle, new Metadata());

test('a local call delivers copies with their defaults in order, never within the write, and ends after the last reply', async t => {
  const requests: { requestId: number; commands: Buffer[] }[] = [];
  const client = start(call => {
    call.on('data', request => {
      requests.push(request);
      call.write({ requestId: request.requestId });
    });
    call.on('end', () => call.end());
  });
  await nextIteration();
  const command = Buffer.from('a');
  client.write({ requestId: 1, commands: [command] });
  t.deepEqual(requests, []);
  command.fill('b');
  client.end({ requestId: 2 });
  t.like(await client.toArray(), [{ requestId: 1 }, { requestId: 2 }]);
  t.deepEqual(
    requests.map(({ commands }) => commands.map(String)),
    [['a'], []],
  );
});

test('a paused end of a local call holds back the sender until it resumes', async t => {
  const client = start(call => call.pause());
  let flushedCount = 0;
  for (let requestId = 0; requestId < 100; requestId += 1) {
    client.write({ requestId }, () => {
      flushedCount += 1;
    });
  }
  await nextIteration();
  t.true(flushedCount < 50, `${flushedCount} messages were flushed`);
  client.server.resume();
  await once(client, 'drain');
  await nextIteration();
  t.is(flushedCount, 100);
});

test('a denial reaches the client of a local call with its status and reason', async t => {
  const refusal = { reason: 'REFUSAL_UNAUTHENTICATED', detail: 'revoked' } as const;
  const [error] = await once(
    start(call => call.emit('error', writeAccessStatus(refusal))),
    'error',
  );
  t.like(error, { code: status.UNAUTHENTICATED });
  t.like(readAccessStatus(error), refusal);
});

test('cancelling a local call notifies both ends and drops undelivered messages', async t => {
  const client = start(call => call.on('data', () => t.fail('a message was delivered')));
  await nextIteration();
  client.write({ requestId: 1 });
  client.cancel();
  const [[error]] = await Promise.all([once(client, 'error'), once(client.server, 'cancelled')]);
  t.like(error, { code: status.CANCELLED });
});
