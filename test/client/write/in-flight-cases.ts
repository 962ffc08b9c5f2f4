import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { CommandPipeline } from '../../../src/client/write/command-pipeline.ts';
import type { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { decodeCommand } from '../../../src/machines/runtime/command.ts';
import { encodeResult, type Result } from '../../../src/machines/runtime/result.ts';
import type { Case } from '../../fixtures/cases.ts';
import { append, txn } from '../../fixtures/commands.ts';
import { connectToFakeServers, type FakeServer } from '../../fixtures/fake-servers.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';

type Stream = { write(reply: object): void };
type Streams = { acks?: Stream; replies?: Stream };
/** The log index at which a put was acknowledged or, if the put failed, the error's `outcome`. */
type Outcome = Promise<number | string>;

const emptyResult = { type: 'done', succeeded: true, answers: [] } as const;
const buildAck = (sequence: number, index: number, result: Result = emptyResult) => ({
  acks: [{ sequence, result: encodeResult(result), position: { term: 1, index } }],
});

/** Sends two puts in separate messages, then lets `run` act as the leader. */
async function withTwoPutsInFlight(
  run: (streams: Streams, puts: readonly Outcome[]) => Promise<void>,
): Promise<void> {
  const owner = new TeardownScope();
  const streams: Streams = {};
  let messageCount = 0;
  const client = await connectToFakeServers(owner, [
    {
      AckEntries: call => {
        streams.acks = call;
        call.write({ acks: [] });
      },
      PutEntries: call => {
        streams.replies = call;
        call.on('data', () => {
          messageCount += 1;
        });
      },
    },
  ]);
  try {
    const puts: Outcome[] = [];
    for (const name of ['a', 'b']) {
      const put = client.transact(txn(append(name, 1, '[{}]')), { timeoutMs: 30_000 });
      puts.push(
        put.then(
          ({ index }) => index,
          (error: ClusterError) => error.outcome,
        ),
      );
      await until('the put arrives', () => messageCount >= puts.length);
    }
    await run(streams, puts);
  } finally {
    await owner.end();
  }
}

/** Keeps sending puts, which n0 never acknowledges. Returns the servers that got a stream. */
async function putToSilentLeader({
  hasSuccessor,
}: {
  readonly hasSuccessor: boolean;
}): Promise<string[]> {
  const owner = new TeardownScope();
  const opened: string[] = [];
  const fake = (server: string, leadsTerm: number, leads: () => boolean): FakeServer => ({
    DescribeServer: (_, reply) => reply(null, { description: leads() ? { leadsTerm } : {} }),
    // The client tries a follower if the leader is slow to answer its first probe.
    AckEntries: call =>
      call.write(leads() ? { acks: [] } : { ended: { reason: 'REFUSAL_NOT_LEADER' } }),
    PutEntries: call => {
      opened.push(server);
      call.resume();
    },
  });
  const isDeposed = (): boolean => hasSuccessor && opened.length > 0;
  const client = await connectToFakeServers(owner, [
    fake('n0', 1, () => !isDeposed()),
    fake('n1', 2, isDeposed),
  ]);
  for (let put = 0; put < (hasSuccessor ? 150 : 40) && opened.length < 2; put += 1) {
    client.transact(txn(append('a', 1, '[{}]')), { timeoutMs: 30_000 }).catch(() => undefined);
    await wait(100);
  }
  await owner.end();
  return opened;
}

/**
 * Loses a put's first attempt and refuses its second as unsupported. The third gets `thirdResult`, or
 * is refused too. Returns the put's log index or error code.
 */
async function refuseRetry(thirdResult: Result | undefined): Outcome {
  const owner = new TeardownScope();
  const attempts: [sequence: number, operationCount: number][] = [];
  let acks: Stream | undefined;
  const client = await connectToFakeServers(owner, [
    {
      AckEntries: call => {
        acks = call;
        call.write({ acks: [] });
      },
      PutEntries: call =>
        call.on('data', ({ requestId, commands }) => {
          const command = decodeCommand(commands[0]);
          assert.ok(command.type === 'transact');
          for (const { sequence, transaction } of command.items)
            attempts.push([sequence, transaction.success.length]);
          if (requestId === 1) acks?.write({ ended: { reason: 'REFUSAL_NOT_LEADER' } });
          else if (requestId === 3 && thirdResult) acks?.write(buildAck(1, 20, thirdResult));
          else call.write({ requestId, refused: { reason: 'REFUSAL_LEVEL' } });
        }),
    },
  ]);
  const outcome = await client.transact(txn(append('a', 1, '[{}]')), { timeoutMs: 30_000 }).then(
    ({ index }) => index,
    (error: ClusterError) => error.code,
  );
  await owner.end();
  assert.deepEqual(attempts, [
    [1, 1],
    [1, 1],
    [1, 0],
  ]);
  return outcome;
}

/** Returns the servers that were asked for a session. These requests never time out. */
async function connectToSilentLeader(): Promise<string[]> {
  const asked: string[] = [];
  const finder = {
    leader: '',
    async find() {
      const id = asked.length === 0 ? 'n0' : 'n1';
      finder.leader = id;
      return { id, openSession: () => new Promise(() => asked.push(id)) };
    },
  };
  const directory = { identify: async () => undefined, cluster: {} };
  const pipeline = new CommandPipeline({ directory, finder, stallMs: 10 } as never);
  pipeline.start();
  for (let round = 0; round < 100 && asked.length < 2; round += 1) await wait(20);
  pipeline.close();
  return asked;
}

export const inFlightCases: readonly Case[] = [
  {
    title: 'after an unsupported retry, an empty transaction finds out whether the put took effect',
    async run() {
      const answers = [{ op: 'journal.append', batchId: 'a', first: 1, last: 1 }] as const;
      assert.equal(await refuseRetry({ ...emptyResult, answers }), 20);
      assert.equal(await refuseRetry({ ...emptyResult, succeeded: false }), 20);
      assert.equal(await refuseRetry(emptyResult), 'level');
      assert.equal(await refuseRetry(undefined), 'outcomeUnknown');
    },
  },
  {
    title: 'acknowledgements that arrive out of order resolve the matching puts',
    run: () =>
      withTwoPutsInFlight(async ({ acks }, puts) => {
        acks?.write(buildAck(2, 20));
        acks?.write(buildAck(1, 21));
        assert.deepEqual(await Promise.all(puts), [21, 20]);
      }),
  },
  {
    title: 'when the leader refuses one batch of writes, another batch in flight is unaffected',
    run: () =>
      withTwoPutsInFlight(async ({ acks, replies }, [first, second]) => {
        replies?.write({ requestId: 2, refused: { reason: 'REFUSAL_DISK_FULL' } });
        assert.equal(await second, 'rejected');
        acks?.write(buildAck(1, 20));
        assert.equal(await first, 20);
      }),
  },
  {
    title:
      'the client switches to the new leader when the old one accepts writes but never acknowledges them',
    run: async () =>
      assert.deepEqual(await putToSilentLeader({ hasSuccessor: true }), ['n0', 'n1']),
  },
  {
    title: 'a connecting client leaves a silent leader as soon as it has a successor',
    run: async () => assert.deepEqual(await connectToSilentLeader(), ['n0', 'n1']),
  },
  {
    title: 'the client stays with a slow leader while no other server has been elected',
    run: async () => assert.deepEqual(await putToSilentLeader({ hasSuccessor: false }), ['n0']),
  },
];
