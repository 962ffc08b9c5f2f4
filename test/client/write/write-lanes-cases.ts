import assert from 'node:assert/strict';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import type { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { decodeCommand, type TransactCommand } from '../../../src/machines/runtime/command.ts';
import { encodeResult } from '../../../src/machines/runtime/result.ts';
import type { Case } from '../../fixtures/cases.ts';
import { append, txn } from '../../fixtures/commands.ts';
import { connectToFakeServers } from '../../fixtures/fake-servers.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';

/** A PutEntries message as a fake leader received it. `names` are the batch IDs of its writes. */
type Message = {
  readonly session: number;
  readonly names: readonly string[];
  readonly entryCount: number;
  readonly turnWaitMs: number | undefined;
  acknowledge(): void;
  refuse(transactions: readonly number[]): void;
  disconnect(): void;
};
type Leader = {
  readonly client: ClusterClient;
  next(): Promise<Message>;
  /** Resolves to `done`, or to the code of the error. */
  put(name: string, sizeBytes?: number): Promise<string>;
};

const result = encodeResult({ type: 'done', succeeded: true, answers: [] });

async function withLeader(run: (leader: Leader) => Promise<void>): Promise<void> {
  const scope = new TeardownScope();
  const messages: Message[] = [];
  const ackStreams = new Map<number, { write(reply: object): void }>();
  let lastSession = 0;
  const client = await connectToFakeServers(scope, [
    {
      OpenSession: (_, callback) => callback(null, { sessionId: ++lastSession }),
      AckEntries: call => {
        ackStreams.set(call.request.sessionId, call);
        const keepAlive = setInterval(() => call.write({ acks: [] }), 100);
        call.on('close', () => clearInterval(keepAlive)).write({ acks: [] });
      },
      PutEntries: call => {
        call.on('data', ({ requestId, commands, turnWaitMs }) => {
          const entries: TransactCommand[] = commands.map(decodeCommand);
          const items = entries.flatMap(({ items }) => items);
          const session = entries[0]?.session ?? 0;
          const acks = items.map(({ sequence }) => ({ sequence, result }));
          messages.push({
            session,
            names: items.map(({ transaction }) =>
              Reflect.get(transaction.success[0] ?? {}, 'batchId'),
            ),
            entryCount: entries.length,
            turnWaitMs,
            acknowledge: () => ackStreams.get(session)?.write({ acks }),
            refuse: transactions =>
              call.write({
                requestId,
                refused: { reason: 'REFUSAL_OVERLOADED', transactions: [...transactions] },
              }),
            disconnect: () => call.end(),
          });
        });
      },
    },
  ]);
  const put: Leader['put'] = (name, sizeBytes = 0) =>
    client
      .transact(txn(append(name, 1, `[{}${' '.repeat(sizeBytes)}]`)), { timeoutMs: 60_000 })
      .then(
        () => 'done',
        (error: ClusterError) => error.code,
      );
  try {
    await run({ client, put, next: () => until('a message', () => messages.shift()) });
  } finally {
    await scope.end();
  }
}

export const writeLaneCases: readonly Case[] = [
  {
    title:
      'a write that the leader finds expensive moves to another session, and the rest is resent',
    run: () =>
      withLeader(async ({ put, next }) => {
        const outcomes = [put('cheap'), put('expensive')];
        const first = await next();
        assert.equal(first.turnWaitMs, 0);
        first.refuse([1]);
        const [main, bulk] = [await next(), await next()].sort((a, b) => a.session - b.session);
        assert.deepEqual([main?.session, main?.names, main?.turnWaitMs], [1, ['cheap'], 0]);
        assert.deepEqual([bulk?.session, bulk?.names], [2, ['expensive']]);
        const { turnWaitMs = 0 } = bulk ?? {};
        assert.ok(turnWaitMs > 0 && turnWaitMs <= 58_000, 'the wait leaves time to commit');
        main?.acknowledge();
        assert.equal(await outcomes[0], 'done');
        bulk?.refuse([0]);
        assert.equal(await outcomes[1], 'overloaded');
      }),
  },
  {
    title: 'a write that may have committed waits for its turn in its own session',
    run: () =>
      withLeader(async ({ put, next }) => {
        void put('resent');
        (await next()).disconnect();
        const retry = await next();
        assert.deepEqual([retry.session, retry.turnWaitMs], [1, undefined]);
      }),
  },
  {
    title:
      'a write that may have committed never moves to another session, where it could apply again',
    run: () =>
      withLeader(async ({ put, next, client }) => {
        let outcome: string | undefined;
        void put('resent').then(code => {
          outcome = code;
        });
        (await next()).disconnect();
        (await next()).refuse([0]);
        await until(
          'an outcome or a third attempt',
          () => outcome !== undefined || client.sent.messages > 2,
        );
        assert.equal(outcome, 'outcomeUnknown');
      }),
  },
  {
    title:
      'a large write gets its own entry, so that the leader does not charge others for its size',
    run: () =>
      withLeader(async ({ put, next }) => {
        for (const sizeBytes of [0, 0, 20_000, 0]) void put('write', sizeBytes);
        assert.equal((await next()).entryCount, 3);
      }),
  },
  {
    title: 'writes in the bulk lane leave room for cheap ones, and end when the client closes',
    run: () =>
      withLeader(async ({ put, next, client }) => {
        const first = put('first', 200_000);
        (await next()).refuse([0]);
        await next();
        const others = Array.from({ length: 5 }, () => put('large', 200_000));
        assert.equal(await others[4], 'overloaded', 'the limit of 1 MiB covers both lanes');
        const cheap = Array.from({ length: 10 }, () => put('cheap', 10_000));
        let message = await next();
        while (message.session !== 1) message = await next();
        message.acknowledge();
        assert.deepEqual(new Set(await Promise.all(cheap)), new Set(['done']));
        client.close();
        assert.equal(await first, 'outcomeUnknown');
        await Promise.all(others);
        assert.equal(client.pendingBytes, 0);
      }),
  },
];
