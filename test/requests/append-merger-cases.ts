import assert from 'node:assert/strict';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';
import { formatTransaction } from '../../src/machines/runtime/encoding/command-text.ts';
import { singleOperation } from '../../src/machines/runtime/transaction.ts';
import { AppendMerger } from '../../src/requests/append-merger.ts';
import type { Case } from '../fixtures/cases.ts';
import { AppendCluster, type Network } from '../sdk/client/append-cluster.ts';

const timeoutMs = 600_000;
const createAppend = (n: number) =>
  singleOperation({
    op: 'journal.append',
    batchId: `b${n}`,
    count: 1,
    data: Buffer.from(`[{"n":${n}}]`),
  });

/** Sends one append with each token. */
async function send(tokens: string, network?: Network) {
  const [cluster, merger] = [new AppendCluster(network), new AppendMerger()];
  const endsAtMs = performance.now() + timeoutMs;
  const responses = [...tokens].map((token, n) =>
    merger
      .trySend({ transact: cluster.transact, token }, createAppend(n), {
        timeoutMs: endsAtMs - performance.now(),
      })
      ?.then(
        ({ result }) =>
          `${Object(result).answers[0].batchId} at ${Object(result).answers[0].first}`,
        ({ code }) => code,
      ),
  );
  return { cluster, outcomes: await Promise.all(responses) };
}

export const appendMergerCases: readonly Case[] = [
  {
    title: "a gateway merges each caller's appends, which keep their batches and lines of logs.txt",
    async run() {
      const { cluster, outcomes } = await send('aaba');
      assert.deepEqual(outcomes, ['b0 at 1', 'b1 at 2', 'b2 at 4', 'b3 at 3']);
      assert.deepEqual(
        cluster.requests.map(request => formatTransaction(request).split('\n')),
        [[0, 1, 3], [2]].map(group => group.map(n => formatTransaction(createAppend(n)))),
      );
    },
  },
  {
    title: 'a gateway repeats the appends of a rejected group alone',
    async run() {
      const { outcomes } = await send('aaa', async (apply, { success }) => {
        if (success.every(operation => Object(operation).batchId !== 'b1')) return apply();
        throw new ClusterError('permissionDenied', 'denied');
      });
      assert.deepEqual(outcomes, ['b0 at 1', 'permissionDenied', 'b2 at 2']);
    },
  },
  {
    title: 'a gateway does not repeat a group that may have committed',
    async run() {
      const { cluster } = await send('aaa', async apply => {
        apply();
        throw new ClusterError('outcomeUnknown', 'lost');
      });
      assert.deepEqual(cluster.numbers, [0, 1, 2]);
    },
  },
  {
    title: 'a gateway does not merge an append with an idempotency key',
    run() {
      const client = { transact: new AppendCluster().transact, token: undefined };
      const options = { timeoutMs, idempotency: { key: 'k', fingerprint: '' } };
      assert.equal(new AppendMerger().trySend(client, createAppend(0), options), undefined);
    },
  },
];
