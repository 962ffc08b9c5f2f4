import test from 'ava';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { encodeQueryResult } from '../../../src/machines/runtime/query.ts';
import { append, txn } from '../../fixtures/commands.ts';
import { connectToFakeServers, serveQueries } from '../../fixtures/fake-servers.ts';

/* How the client handles replies that it cannot decode, as from a newer server. */

const view = { server: 'n0', term: 1, appliedIndex: 5, knownCommitIndex: 5 };

const batch = txn(append('b', 1, '[{}]'));

const expectClusterError = async (promise: Promise<unknown>): Promise<ClusterError> => {
  try {
    await promise;
  } catch (error) {
    if (error instanceof ClusterError) return error;
    throw error;
  }
  throw new Error('expected the request to fail');
};

/** A refusal reason that this version does not define. */
const unknownReason = 77 as never;

for (const [title, reason, code] of [
  ['a full disk', 'REFUSAL_DISK_FULL', 'diskFull'],
  ['that it cannot decode the request', 'REFUSAL_INVALID', 'level'],
  ['an unknown reason', unknownReason, 'notUnderstood'],
  ['no reason', 'REFUSAL_UNSPECIFIED', 'notUnderstood'],
] as const) {
  test(`transact() fails with ${code} before its timeout when the server refuses the write and reports ${title}`, async t => {
    const client = await connectToFakeServers(t, [
      {
        PutEntries: call => {
          call.on('data', ({ requestId }) =>
            call.write({ requestId, refused: { reason, detail: 'injected' } }),
          );
        },
      },
    ]);
    const error = await expectClusterError(client.transact(batch, { timeoutMs: 30_000 }));
    t.is(error.code, code);
    t.is(error.outcome, 'rejected');
    t.regex(error.message, /injected/);
  });

  test(`readEntries() fails with ${code} when the server refuses the read and reports ${title}`, async t => {
    const client = await connectToFakeServers(t, [
      serveQueries(() => ({ refused: { reason, detail: 'injected' } })),
    ]);
    const error = await expectClusterError(client.readEntries({ from: 1, limit: 1 }, 30_000));
    t.is(error.code, code);
    t.regex(error.message, /injected/);
  });
}

test.serial(
  'transact() fails with diskFull, not noLeader, when the server cannot open a client session because its disk is full',
  async t => {
    const refused = { reason: 'REFUSAL_DISK_FULL', detail: 'the disk is full' } as const;
    const client = await connectToFakeServers(t, [
      { OpenSession: (_, callback) => callback(null, { refused }) },
    ]);
    const error = await expectClusterError(client.transact(batch, { timeoutMs: 3000 }));
    t.is(error.code, 'diskFull');
    t.is(error.outcome, 'rejected');
  },
);

for (const [title, result] of [
  ['an unknown result type', '\u0063\u0001'],
  ['an empty result', ''],
  ['a trailing byte', '\u0006\u0000'],
] as const) {
  test(`a write fails with an unknown outcome when its acknowledgement has ${title}`, async t => {
    let acks: { write(reply: object): void } | undefined;
    const client = await connectToFakeServers(t, [
      {
        AckEntries: call => {
          acks = call;
          call.write({ acks: [] });
        },
        PutEntries: call => {
          call.on('data', ({ requestId }) => {
            call.write({ requestId, accepted: { term: 1, index: 6 } });
            acks?.write({ acks: [{ sequence: 1, result: Buffer.from(result) }] });
          });
        },
      },
    ]);
    const error = await expectClusterError(client.transact(batch, { timeoutMs: 30_000 }));
    t.is(error.code, 'outcomeUnknown');
    t.is(error.outcome, 'unknown');
  });
}

test('describe() fails with the error code notUnderstood when the client cannot decode the DescribeServer reply', async t => {
  const client = await connectToFakeServers(t, [
    {
      DescribeServer: (_, callback) =>
        callback(null, {
          description: { server: 'n0', facts: [{ fact: Buffer.of(10, 2, 110, 48, 48, 99) }] },
        }),
    },
  ]);
  const error = await expectClusterError(client.describe('n0', 30_000));
  t.is(error.code, 'notUnderstood');
  t.regex(error.message, /^cannot decode the response from n0/);
});

for (const [title, answer] of [
  ['an unknown consistency level', { consistency: 42 as never, view }],
  ['undecodable fields', { consistency: 'CONSISTENCY_LEASE', view, fields: Buffer.of(99) }],
  ['no server metadata (term and applied index)', { consistency: 'CONSISTENCY_LEASE' }],
  ['an applied index above the safe integer range', { view: { ...view, appliedIndex: 2 ** 53 } }],
] as const) {
  test(`query() fails with the error code notUnderstood when the reply has ${title}`, async t => {
    const fields = encodeQueryResult('keys.range', {
      ...emptyRange,
      count: 0,
      revision: 5,
      oldest: 0,
    });
    const client = await connectToFakeServers(t, [
      serveQueries(() => ({ answer: { fields, ...answer } })),
    ]);
    const options = { consistency: 'lease' } as const;
    const request = client.query('keys.range', keyRange({ limit: 1 }), options, 30_000);
    const error = await expectClusterError(request);
    t.is(error.code, 'notUnderstood');
    t.is(error.outcome, 'rejected');
  });
}

const emptyRange = { items: [], next: undefined, isMore: false };
