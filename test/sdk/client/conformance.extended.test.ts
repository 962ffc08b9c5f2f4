import test from 'ava';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { SecuredGateway } from '../../gateway/auth/secured-gateway.ts';
import { openClient, runCase, transports } from './conformance.ts';
import { coordinationCases } from './coordination-cases.ts';
import { journalCases } from './journal-cases.ts';
import { keyCases } from './key-cases.ts';
import { aborted, take } from './streams.ts';
import { transactionCases } from './transaction-cases.ts';

const scope = new TeardownScope();
let clusters: Record<'open' | 'secured', TestCluster>;
test.before(async () => {
  const workloads = { drivers: ['mock'], allow: { images: ['web'] } };
  const options = { count: 1, timing: 'default', workloads } as const;
  const open = await TestCluster.start(scope, options);
  const secured = await TestCluster.start(scope, { ...options, security: 'require' });
  await new SecuredGateway(secured).waitUntilReady();
  clusters = { open, secured };
});
test.after.always(() => scope.end());

for (const conformanceCase of [
  ...keyCases,
  ...transactionCases,
  ...journalCases,
  ...coordinationCases,
]) {
  test.serial(conformanceCase.title, async t => {
    const runs = transports.flatMap(transport =>
      Object.entries(clusters).map(([kind, cluster]) =>
        t.notThrowsAsync(runCase(conformanceCase, cluster, transport), `${transport}, ${kind}`),
      ),
    );
    await Promise.all(runs);
  });
}

for (const transport of transports) {
  test(`${transport}: a grant on a prefix covers only its streams`, async t => {
    const [prefix, stream] = [`${transport}/`, `${transport}/1`];
    const grants = [
      `journal:read:${prefix}`,
      `journal:write:${prefix}`,
      `locks:write:consumers:${transport}`,
    ];
    const { token } = await new SecuredGateway(clusters.secured).addUserWithGrants(...grants);
    const client = openClient(clusters.secured, transport, token);
    t.teardown(() => client.close());
    const { log } = client;
    await log.append([{}], { stream });
    t.like(await take(log.tail({ prefix, from: 1 }), 1), [{ stream }]);
    const denied = { code: 'permissionDenied' };
    for (const other of [{}, { stream: 'other' }])
      await t.throwsAsync(log.append([{}], other), denied);
    for (const other of [{}, { stream: 'other' }, { prefix: transport }]) {
      await t.throwsAsync(log.read(other), denied);
      await t.throwsAsync(log.tail(other).next(), denied);
      await t.throwsAsync(
        log.consume(transport, () => t.fail(), other),
        denied,
      );
    }
    await t.throwsAsync(log.streams(), denied);
    const [before, , after] = await Promise.all([
      log.append([{}], { stream }),
      t.throwsAsync(log.append([{}], { stream: 'other' }), denied),
      log.append([{}], { stream }),
    ]);
    t.true(before.last < after.first);
    await log.consume(transport, (_, { commit }) => commit().then(() => client.close()), {
      prefix,
    });
  });

  test(`${transport}: a token works within its grants, and its revocation ends streams and locks`, async t => {
    const gateway = new SecuredGateway(clusters.secured);
    const prefix = `${transport}/`;
    const grants = ['keys:read', 'keys:write', 'locks:write'].map(grant => `${grant}:${prefix}`);
    const user = await gateway.addUserWithGrants(...grants, 'journal:read', 'journal:write');
    const stranger = await gateway.addUserWithGrants('keys:read:other/');
    const client = openClient(clusters.secured, transport, user.token);
    const other = openClient(clusters.secured, transport, stranger.token);
    t.teardown(() => Promise.all([client.close(), other.close()]).then(() => undefined));

    const denied = { code: 'permissionDenied' };
    await t.throwsAsync(other.kv.put(`${prefix}a`, ''), denied);
    await t.throwsAsync(other.kv.watch({ prefix }).next(), denied);
    await t.throwsAsync(other.log.tail().next(), denied);
    await t.throwsAsync(
      other.lock(prefix, () => t.fail()),
      denied,
    );
    await t.throwsAsync(other.election(prefix).observe().next(), denied);
    await t.throwsAsync(other.cluster.status(), denied);
    t.is(await gateway.status(stranger.token, 'GET /v1/entries/tail'), 403);

    const first = await client.locks.acquire(prefix);
    const waiting = client.locks.acquire(prefix);
    await t.throwsAsync(client.locks.acquire(prefix, { waitMs: 2500 }), { code: 'lockHeld' });
    await first.release();
    const lock = await waiting;
    const streams = [client.kv.watch({ prefix }), client.log.tail()];
    await Promise.all(streams.map(({ ready }) => ready));
    await client.kv.put(`${prefix}a`, '', { fence: lock, lease: await client.leases.grant() });
    await client.log.append([{}]);
    for (const stream of streams) await take<unknown>(stream, 1);

    await gateway.revoke(user);
    for (const stream of streams) {
      const drain = async (): Promise<void> => {
        for await (const _ of stream);
      };
      await t.throwsAsync(drain, { code: 'unauthenticated' });
    }
    t.like(await aborted(lock.signal), { code: 'leaseLost', cause: { code: 'unauthenticated' } });
  });
}
