import test, { type ExecutionContext } from 'ava';
import { mergedReadLimits } from '../../../src/common/journal-filter.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import type { LogReadOptions } from '../../../src/sdk/client/journal/journal-entries.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { SecuredGateway } from '../../gateway/auth/secured-gateway.ts';

const scope = new TeardownScope();
const streams = ['shop/a', 'shop/b', 'shop/ü"c"'] as const;
const newest = { stream: 'shop/a', order: 'descend', limit: 1 } as const;
let gateway: SecuredGateway;
let token: string;

function connect(userToken = token): Client {
  const { url, security } = gateway.cluster;
  const client = createClient({ endpoints: [url], token: userToken, ca: security.ca });
  scope.teardown(() => client.close());
  return client;
}

test.before(async () => {
  gateway = new SecuredGateway(await TestCluster.start(scope, { count: 1, security: 'require' }));
  await gateway.waitUntilReady();
  const { log } = connect((await gateway.addUserWithGrants('journal:write')).token);
  for (let round = 0; round < 6; round++)
    for (const stream of [...streams, 'shop/trimmed', 'other/a'])
      await log.append([{ round }, { stream }], { stream });
  await log.append([{ text: 'x'.repeat(mergedReadLimits.pageBytes) }], { stream: 'shop/large' });
  await gateway.admin('POST /v1/entries/trim', { stream: 'shop/trimmed', before: 30 });
  ({ token } = await gateway.addUserWithGrants('journal:read:shop/'));
});
test.after.always(() => scope.end());

/** Returns how many groups the gateway has served and refused. */
async function countGroups(): Promise<{ served: number; refused: number }> {
  const { body } = await gateway.cluster.send('GET', '/metrics');
  const count = (status: string): number => {
    const pattern = new RegExp(
      `_(?:total|count)\\S*route="/v1/entries/read",status="${status}"} (\\d+)`,
    );
    return Number(pattern.exec(body)?.[1] ?? 0);
  };
  return { served: count('2xx'), refused: count('4xx') };
}

const readOutcome = (client: Client, options: LogReadOptions): Promise<object> =>
  client.log.read(options).catch(error => ({ ...error, message: error.message }));
const readAtOnce = (client: Client, reads: readonly LogReadOptions[]): Promise<object[]> =>
  Promise.all(reads.map(options => readOutcome(client, options)));

/** Returns a client whose socket is open. */
async function connectMerging(userToken = token): Promise<Client> {
  const client = connect(userToken);
  const { served } = await countGroups();
  await until('a merged read', async () => {
    await readAtOnce(client, [newest, newest, newest]);
    return (await countGroups()).served > served;
  });
  return client;
}

/** Compares concurrent reads with lone ones. Returns their outcomes, and how their groups fared. */
async function compare(t: ExecutionContext, client: Client, reads: readonly LogReadOptions[]) {
  const before = await countGroups();
  const outcomes = await readAtOnce(client, reads);
  for (const [index, options] of reads.entries())
    t.deepEqual(outcomes[index], await readOutcome(client, options), JSON.stringify(options));
  const { served, refused } = await countGroups();
  return {
    outcomes,
    groups: { served: served - before.served, refused: refused - before.refused },
  };
}

function createRead(random: Random): LogReadOptions {
  const positions = [
    {},
    { order: 'descend' },
    { from: 1 + random.below(70) },
    { from: 1 + random.below(70), order: 'descend' },
    { after: 0 },
    { stream: 'shop/trimmed', from: 1 + random.below(70), allowTruncated: true },
    { stream: 'shop/none' },
  ] as const;
  return { stream: random.pick(streams), limit: 1 + random.below(32), ...random.pick(positions) };
}

const createReads = (random: Random, count: number): LogReadOptions[] =>
  Array.from({ length: count }, () => createRead(random));

test.serial('with a prefix token, merged reads return the pages of lone reads', async t => {
  const client = await connectMerging();
  for (let seed = 1; seed <= 20; seed++) {
    const random = new Random(seed);
    const count = 3 + random.below(48);
    const { groups } = await compare(t, client, createReads(random, count));
    // The first read travels alone, and so does a single one that remains.
    const served = Math.ceil((count - 2) / mergedReadLimits.ranges);
    t.deepEqual(groups, { served, refused: 0 }, `seed ${seed}`);
  }
});

const faults: readonly (readonly [cause: string, LogReadOptions, code: string | undefined])[] = [
  ['a foreign stream', { stream: 'other/a' }, 'permissionDenied'],
  ['the whole journal', {}, 'permissionDenied'],
  ['a trimmed entry', { stream: 'shop/trimmed', from: 1 }, 'forgotten'],
  ['another history', { stream: 'shop/a', from: 5, history: 'unknown' }, 'restored'],
  ['a large page', { stream: 'shop/large' }, undefined],
];
for (const [seed, [cause, fault, code]] of faults.entries()) {
  test.serial(`a read of ${cause} affects no other read of its group`, async t => {
    const [client, random] = [await connectMerging(), new Random(seed + 1)];
    const index = 1 + random.below(9);
    const reads = createReads(random, 10).toSpliced(index, 0, { ...fault, limit: 1 });
    const { outcomes, groups } = await compare(t, client, reads);
    t.deepEqual(
      outcomes.map(outcome => Object(outcome).code),
      reads.map((_, at) => (at === index ? code : undefined)),
    );
    t.deepEqual(groups, { served: 0, refused: 1 });
  });
}

test.serial('reads with their own options, and those without a socket, travel alone', async t => {
  const none = { served: 0, refused: 0 };
  t.deepEqual((await compare(t, connect(), [newest, newest, newest])).groups, none);
  const client = await connectMerging();
  const { signal } = new AbortController();
  const variants = [{ signal }, { timeoutMs: 30_000 }, { consistency: 'quorum' }, { limit: 33 }];
  for (const variant of variants) {
    const reads = Array(4).fill({ ...newest, ...variant });
    t.deepEqual((await compare(t, client, reads)).groups, none);
  }
});

test.serial('a merged read ignores later changes to its options', async t => {
  const client = await connectMerging();
  const options = { stream: '', limit: 1 };
  const pages = streams.map(stream => client.log.read(Object.assign(options, { stream })));
  options.stream = 'other/a';
  t.deepEqual(
    (await Promise.all(pages)).map(({ entries }) => entries[0]?.stream),
    streams,
  );
});

test.serial('merged reads fail once their token is revoked', async t => {
  const user = await gateway.addUserWithGrants('journal:read:shop/');
  const client = await connectMerging(user.token);
  await gateway.revoke(user);
  for (const outcome of await readAtOnce(client, [newest, newest, newest]))
    t.like(outcome, { code: 'unauthenticated' });
});

test.serial('the route refuses ranges beyond its limits', async t => {
  const lists = [
    [],
    Array(mergedReadLimits.ranges + 1).fill(newest),
    ...[{ limit: 33 }, { server: 'n0' }, { consistency: 'quorum' }, { from: {} }, { a: 1 }].map(
      fields => [newest, { ...newest, ...fields }],
    ),
  ];
  for (const ranges of lists)
    t.is(await gateway.status(token, 'POST /v1/entries/read', { ranges }), 422);
});
