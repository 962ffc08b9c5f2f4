import assert from 'node:assert/strict';
import { Metadata } from '@grpc/grpc-js';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { bytes, count, fields, list } from '../../../src/common/codec/codecs.ts';
import { createCopier } from '../../../src/common/codec/copy.ts';
import { getBufferBudget } from '../../../src/common/memory/process-budget.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { copyQueryResult, encodeQuery } from '../../../src/machines/runtime/query.ts';
import { createLocalServer } from '../../../src/server/rpc/local-server.ts';
import type { LocalLink, Query } from '../../../src/transport/local/local-server.ts';
import { createOwner } from '../../common/memory/test-budget.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, queryDefaults, txn } from '../../fixtures/commands.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { type Seam, startSeam, timeoutMs } from './seam-fixture.ts';

const allKeys = keyRange({
  start: encodeUtf8('k'),
  end: encodeUtf8('l'),
  limit: 10,
  withValues: true,
});
const readKeys = {
  ...queryDefaults,
  name: 'keys.range',
  fields: encodeQuery('keys.range', allKeys),
};

type Setup = Seam & {
  readonly link: LocalLink;
  /** Returns the reason for which the query is refused, if it is. */
  refuse(changes: Partial<Query>, limitMs?: number): Promise<string | undefined>;
};

const seamCase = (title: string, run: (setup: Setup) => Promise<void>): Case => ({
  title,
  run: async () => {
    const scope = new TeardownScope();
    try {
      const seam = await startSeam(scope);
      const security = { isTls: false, peer: undefined, certificateError: undefined };
      const link = createLocalServer(seam.context).connect({ metadata: new Metadata(), security });
      assert.ok(link);
      scope.teardown(() => link.close());
      const cluster = { clusterId: '', clusterName: seam.context.cluster().clusterName };
      const refuse: Setup['refuse'] = async (changes, limitMs = timeoutMs) =>
        (await link.query({ ...readKeys, ...changes }, cluster, limitMs)).refused?.reason;
      await run({ ...seam, link, refuse });
    } finally {
      await scope.end();
    }
  },
});

export const seamCases: readonly Case[] = [
  {
    title: 'a copy shares bytes, unless they are a small part of a large buffer',
    run() {
      const copy = createCopier(fields({ n: count(), parts: list(bytes()) }));
      const large = new Uint8Array(1 << 20).fill(1);
      const value = { n: 1, parts: [large, large.subarray(5, 10)], internal: true };
      const copied = copy(value);
      assert.deepEqual(copied, { n: 1, parts: value.parts });
      assert.ok(copied.parts[0]?.buffer === large.buffer);
      assert.ok(copied.parts[1]?.buffer !== large.buffer);
    },
  },
  {
    title: 'the copy of a result shares no object with the state',
    run() {
      const result = { leases: [{ lease: 1, ttlMs: 2 }] };
      const copied = copyQueryResult('leases.keepAlive', result as never);
      assert.equal(copied.leases[0]?.lease, 1);
      assert.ok(copied.leases !== result.leases && copied.leases[0] !== result.leases[0]);
    },
  },
  seamCase('a local query is checked like a remote one', async ({ link, refuse }) => {
    assert.equal(await refuse({}), undefined);
    assert.equal(await refuse({ name: 'keys.unknown' }), 'REFUSAL_INVALID');
    assert.equal(await refuse({ fields: Buffer.of(255) }), 'REFUSAL_INVALID');
    assert.equal(await refuse({ minIndex: -1 }), 'REFUSAL_INVALID');
    const foreign = { clusterId: 'another-id', clusterName: 'another' };
    const { refused } = await link.query(readKeys, foreign, timeoutMs);
    assert.equal(refused?.reason, 'REFUSAL_WRONG_CLUSTER');
    assert.deepEqual(refused.transactions, []);
  }),
  seamCase("a local query runs with its caller's token", async ({ context, refuse }) => {
    const { queries } = context;
    const { run } = queries;
    const callers: unknown[] = [];
    queries.run = (name, query, options, caller) => {
      callers.push(caller);
      return run.call(queries, name, query, options, caller) as never;
    };
    for (const changes of [{}, { token: '' }, {}]) await refuse(changes);
    assert.ok(callers[0] === callers[2] && callers[0] !== callers[1]);
  }),
  seamCase('a loop of local queries lets the event loop run', async ({ refuse }) => {
    let hasTurned = false;
    setImmediate(() => {
      hasTurned = true;
    });
    for (let count = 0; count < 100 && !hasTurned; count += 1) await refuse({});
    assert.ok(hasTurned);
  }),
  seamCase('the local quorum reads of one turn share a round', async ({ context, refuse }) => {
    const { host } = context;
    const { dispatch } = host;
    let roundCount = 0;
    host.dispatch = event => {
      if (event.type === 'read') roundCount += 1;
      return dispatch.call(host, event);
    };
    await Promise.all([1, 2, 3].map(() => refuse({ consistency: 'CONSISTENCY_QUORUM' })));
    assert.equal(roundCount, 1);
  }),
  seamCase('a large local result needs room in the buffer budget', async ({ local, refuse }) => {
    await local.transact(txn(putKey('key', 'x'.repeat(2_000_000))), { timeoutMs });
    const budget = getBufferBudget();
    const others = budget.open(createOwner(), 'result');
    others.add(budget.maxBytes);
    const reason = await refuse({}, 1000)
      .catch(String)
      .finally(() => others.close());
    assert.match(String(reason), /REFUSAL_OVERLOADED|timed out/);
    const { usedBytes } = budget;
    assert.equal(await refuse({}), undefined);
    assert.equal(budget.usedBytes, usedBytes);
  }),
  seamCase('a local query times out while its server is silent', async ({ context, refuse }) => {
    context.queries.run = () => new Promise(() => undefined);
    await assert.rejects(refuse({}, 20), /the query timed out/);
  }),
  seamCase('closing a link fails its queries and its writes', async ({ link, refuse }) => {
    const waiting = refuse({ minIndex: 1_000_000 });
    const failure = new Promise(resolve => link.openPuts().on('error', resolve));
    link.close();
    await assert.rejects(waiting, /the channel was closed/);
    assert.match(String(await failure), /the channel was closed/);
    assert.equal(link.isUsable, false);
  }),
  seamCase('a plaintext link ends when TLS is required', async ({ context, link }) => {
    assert.equal(link.isUsable, true);
    const value = { ...context.credentials.current, mode: 'require' };
    Object.defineProperty(context.credentials, 'current', { value });
    assert.equal(link.isUsable, false);
  }),
];
