import test from 'ava';
import { withTrace } from '../../src/api/journal/append-operation.ts';
import type { ClusterClient } from '../../src/client/cluster-client.ts';
import { selectEntries } from '../../src/client/read/select-entries.ts';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';
import { replaceSystem } from '../../src/common/platform/system.ts';
import { singleOperation } from '../../src/machines/runtime/transaction.ts';
import { listConsumers } from '../../src/requests/journal-reads.ts';
import { listRetention } from '../../src/requests/journal-retention.ts';
import { runTrim } from '../../src/requests/journal-trim.ts';
import { sendToCluster } from '../../src/requests/send-transaction.ts';
import { sendPrepared } from '../../src/sdk/client/transactions/transaction.ts';
import type { ClientSession } from '../../src/sdk/client/transport/transport.ts';

const timeoutMs = 1000;
const refusalMs = 300;
const append = { op: 'journal.append', count: 1, data: Buffer.from('[{}]') } as never;
const comparison = { key: 'a', is: '<', value: 1 };

type Row = readonly [
  subject: string,
  send: (old: ClusterClient & ClientSession) => Promise<unknown>,
  timeoutsMs: readonly number[],
];

const rows: readonly Row[] = [
  [
    'a traced append',
    old => sendToCluster(old, singleOperation(withTrace(append, '{}')), { timeoutMs }),
    [1000, 700],
  ],
  [
    'a read of a stream',
    old =>
      selectEntries(old, { stream: 's', from: 1, limit: 1 }, { consistency: 'lease' }, timeoutMs),
    [1000, 700],
  ],
  [
    'a read of the journal',
    old => selectEntries(old, { from: 1, limit: 1 }, { consistency: 'lease' }, timeoutMs),
    [1000, 700],
  ],
  // The first two queries run together.
  ['a list of consumers', old => listConsumers(old, {}, timeoutMs), [1000, 1000, 400]],
  ['a list of retention rules', old => listRetention(old, timeoutMs), [1000, 700]],
  ['a trim', old => runTrim(old, { before: 2 }, timeoutMs, () => Promise.reject()), [1000, 700]],
  [
    "the SDK's comparison of numbers",
    old =>
      sendPrepared(
        old,
        { compare: [comparison], success: [], failure: [] },
        { timeoutMs, idempotencyKey: 'k' },
      ),
    [1000, 700],
  ],
];

process.removeAllListeners('warning');

for (const [subject, send, expected] of rows)
  test.serial(`the fallback of ${subject} gets only the rest of the timeout`, async t => {
    let nowMs = 0;
    t.teardown(replaceSystem({ now: () => nowMs }));
    const timeoutsMs: number[] = [];
    async function refuse(limitMs: number): Promise<never> {
      timeoutsMs.push(limitMs);
      await Promise.resolve();
      nowMs += refusalMs;
      throw new ClusterError('notUnderstood', 'unknown query or operation');
    }
    const old = {
      query: (_name: string, _fields: object, _options: object, limitMs: number) => refuse(limitMs),
      transact: (_: object, options: { timeoutMs: number }) => refuse(options.timeoutMs),
      write: (options: { timeoutMs: number }) => refuse(options.timeoutMs),
    };
    await t.throwsAsync(send(old as never), { instanceOf: ClusterError });
    t.deepEqual(timeoutsMs, expected);
  });
