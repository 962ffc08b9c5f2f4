import test from 'ava';
import { type Command, decodeCommand } from '../../../src/machines/runtime/command.ts';
import { encodeResult } from '../../../src/machines/runtime/result.ts';
import { writeConfig } from '../../../src/transport/wire/gossip.ts';
import { threeServers } from '../../consensus/fixtures.ts';
import { append, txn } from '../../fixtures/commands.ts';
import { connectToFakeServers } from '../../fixtures/fake-servers.ts';
import { until } from '../../fixtures/until.ts';
import { inFlightCases } from './in-flight-cases.ts';
import { writeLaneCases } from './write-lanes-cases.ts';

type Transact = Extract<Command, { type: 'transact' }>;

test('the client resends a write rejected as overloaded with the same sequence number, and does not advance ackedBelow past it', async t => {
  const receivedCommands: Transact[] = [];
  let acks: { write(reply: object): void } | undefined;
  const result = encodeResult({ type: 'done', succeeded: true, answers: [] });
  const client = await connectToFakeServers(t, [
    {
      AckEntries: call => {
        acks = call;
        call.write({ acks: [] });
      },
      PutEntries: call => {
        call.on('data', ({ requestId, commands }: { requestId: number; commands: Buffer[] }) => {
          receivedCommands.push(...commands.map(command => decodeCommand(command) as Transact));
          // Refuse the first message only after the second has arrived.
          if (requestId === 2) {
            call.write({ requestId: 1, refused: { reason: 'REFUSAL_OVERLOADED' } });
          }
          if (requestId === 3) acks?.write({ acks: [{ sequence: 2, result }] });
        });
      },
    },
  ]);
  const put = (name: string): void => {
    client.transact(txn(append(name, 1, '[{}]')), { timeoutMs: 30_000 }).catch(() => undefined);
  };
  put('a');
  await until('the first put arrives', () => receivedCommands.length === 1);
  put('b');
  await until('the second put and the retry arrive', () => receivedCommands.length === 3);
  put('c');
  put('d');
  await until('the last batch arrives', () => receivedCommands.length === 4);
  t.deepEqual(
    receivedCommands.map(({ items }) => items.map(({ sequence }) => sequence)),
    [[1], [2], [1], [3, 4]],
  );
  t.true(receivedCommands.every(({ ackedBelow }) => ackedBelow === 1));
});

test('a client that connects while the cluster is founded keeps its session when a stream breaks', async t => {
  const config = writeConfig({ ...threeServers, members: threeServers.members.slice(0, 1) });
  const result = encodeResult({ type: 'done', succeeded: true, answers: [] });
  const sessions: number[] = [];
  let sessionId = 0;
  let acks: { write(reply: object): void; end(): void } | undefined;
  const client = await connectToFakeServers(t, [
    {
      // The client can learn the cluster's ID only after it has opened a session.
      DescribeServer: (_, callback) =>
        callback(null, { description: { server: 'n0', ...(sessionId > 0 && { config }) } }),
      OpenSession: (_, callback) => callback(null, { sessionId: ++sessionId }),
      AckEntries: call => {
        acks = call;
        call.write({ acks: [] });
      },
      PutEntries: call => {
        call.on('data', ({ commands }: { commands: [Buffer] }) => {
          sessions.push((decodeCommand(commands[0]) as Transact).session);
          if (sessions.length === 1) acks?.end();
          else acks?.write({ acks: [{ sequence: 1, result }] });
        });
      },
    },
  ]);
  await client.transact(txn(append('a', 1, '[{}]')), { timeoutMs: 30_000 });
  t.deepEqual(sessions, [sessionId, sessionId]);
});

for (const [reason, code] of [
  ['REFUSAL_INVALID', 'invalidOperation'],
  ['REFUSAL_PERMISSION_DENIED', 'permissionDenied'],
  ['REFUSAL_UNVERIFIED', 'noLeader'],
] as const) {
  test(`a write that ${reason} names fails with ${code} and its own cause`, async t => {
    const refused = {
      reason,
      detail: 'the first cause',
      transactions: [0],
      violations: ['its own'],
    };
    const client = await connectToFakeServers(t, [
      {
        AckEntries: call => void call.write({ acks: [] }),
        PutEntries: call => {
          call.on('data', ({ requestId }: { requestId: number }) =>
            call.write({ requestId, refused }),
          );
        },
      },
    ]);
    const write = client.transact(txn(append('a', 1, '[{}]')), { timeoutMs: 30_000 });
    await t.throwsAsync(write, { code, message: 'its own' });
  });
}

for (const { title, run } of [...inFlightCases, ...writeLaneCases])
  test(title, t => t.notThrowsAsync(async () => run()));
