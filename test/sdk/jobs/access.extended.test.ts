import { once } from 'node:events';
import { join } from 'node:path';
import test from 'ava';
import { createClient } from '../../../src/sdk/client.ts';
import { connect, Queue, QueueEvents, Worker } from '../../../src/sdk/jobs/index.ts';
import { CertificateAuthority } from '../../../src/security/issuing/certificate-authority.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { SecuredGateway } from '../../gateway/auth/secured-gateway.ts';

const scope = new TeardownScope();
let gateway: SecuredGateway;
test.before(async () => {
  gateway = new SecuredGateway(await TestCluster.start(scope, { count: 1, security: 'require' }));
  await gateway.waitUntilReady();
});
test.after.always(() => scope.end());

const leaseMs = 3000;

for (const transport of ['http', 'grpc']) {
  test.serial(
    `over ${transport}, an access token for one queue lets the SDK add and run jobs on that queue only, until the token is revoked`,
    async t => {
      const { folder, url, security } = gateway.cluster;
      const cluster = transport === 'http' ? url : connect({ config: join(folder, 'client.json') });
      if (typeof cluster !== 'string') t.teardown(() => cluster.close());
      const user = await gateway.addUserWithGrants(
        `queues:submit:${transport}`,
        `queues:work:${transport}`,
      );
      const access = { token: user.token, ca: security.ca };
      const queue = new Queue<number>(cluster, transport, access);
      const otherQueue = new Queue(cluster, 'other', access);
      const events = new QueueEvents(cluster, transport, access);
      const block = (ms: number) =>
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
      const worker = new Worker<number>(cluster, transport, ({ data }) => block(data), {
        ...access,
        leaseMs,
      });
      worker.on('blocked', () => undefined);
      for (const resource of [queue, otherQueue, events, worker])
        t.teardown(async () => await resource.close());
      const done: string[] = [];
      events.on('done', ({ id }) => done.push(id));
      await until('the first event', async () => {
        await queue.finished((await queue.add('quick', 0)).id);
        return done.length > 0;
      });
      // The handler blocks the event loop, so only the renewal thread can keep the lease.
      const { id } = await queue.add('slow', leaseMs + 1000, { maxAttempts: 1 });
      t.like(await queue.finished(id), { state: 'done' });
      await t.throwsAsync(otherQueue.add('any', 0), { code: 'permissionDenied' });
      const errors = Promise.all([once(events, 'error'), once(worker, 'error')]);
      await gateway.revoke(user);
      for (const [error] of await errors) t.like(error, { code: 'unauthenticated' });
      // The outcome of this write is unknown if it is sent just as the server closes the stream.
      await t.throwsAsync(queue.add('racing', 0), { message: /revoked/ });
      await t.throwsAsync(queue.add('late', 0), { code: 'unauthenticated', message: /revoked/ });
    },
  );
}

test('Queue.add() explains a missing or malformed token, an untrusted CA or a plaintext URL in its error without revealing the token', async t => {
  const { url, security } = gateway.cluster;
  const { adminToken: token, ca } = security;
  const plainUrl = url.replace('https', 'http');
  const add = async (address: string, options: object) =>
    await new Queue(address, 'q', options).add('any', 0);
  const untrustedCa = (await CertificateAuthority.create('foreign')).pem;
  const failureCases = [
    [url, { ca }, 'unauthenticated', /no token/],
    [url, { token }, 'refused', /trusted CA/],
    [url, { token, ca: untrustedCa }, 'refused', /trusted CA/],
    [url, { token, ca: security.caFile }, 'invalidArgument', /content of ca.pem/],
    [url, { token: `${token}x`, ca }, 'invalidArgument', /malformed/],
    [plainUrl, { token }, 'invalidArgument', /https/],
    [plainUrl, {}, 'refused', /requires TLS/],
  ] as const;
  for (const [address, options, code, message] of failureCases) {
    const error = await t.throwsAsync(add(address, options), { code, message });
    t.false(error.message.includes(token.slice(0, 24)));
  }
});

test.serial(
  'with a prefix token, concurrent adds and appends share writes and keep their outcomes',
  async t => {
    const { url, security } = gateway.cluster;
    const { token } = await gateway.addUserWithGrants(
      'queues:submit:shop',
      'queues:read:shop',
      'journal:write:shop/',
    );
    const client = createClient({ endpoints: [url], token, ca: security.ca });
    t.teardown(() => client.close());
    const queue = new Queue(client, 'shop-mail');
    const { id: foreignId } = await gateway.admin<{ id: string }>('POST /v1/jobs', { payload: 0 });
    const numbers = Array.from({ length: 30 }, (_, number) => number);
    const countWrites = async (): Promise<number> => {
      const metrics = await (await gateway.cluster.fetch('/metrics')).text();
      return Number(/^gossip_raft_commands_sent_total\S* (\d+)/m.exec(metrics)?.[1]);
    };
    const added: string[] = [];
    const sendAll = (deniedNumber: number) => {
      const adds = numbers.map(async number => {
        const after = number === deniedNumber ? [foreignId] : undefined;
        added[number] = (await queue.add('mail', number, after && { after })).id;
      });
      const appends = numbers.map(async number => {
        const stream = `${number === deniedNumber ? 'other' : 'shop'}/${number % 3}`;
        await client.log.append([{ number }], { stream });
      });
      return Promise.all([...adds, ...appends].map(call => call.catch(({ code }) => code)));
    };

    const before = await countWrites();
    t.deepEqual((await sendAll(-1)).filter(Boolean), []);
    t.is((await countWrites()) - before, 2);
    const outcomes = await sendAll(7);
    t.deepEqual(
      outcomes,
      [...numbers, ...numbers].map(number => (number === 7 ? 'permissionDenied' : undefined)),
    );
    const ids = added.toSpliced(7, 1).map(Number);
    t.deepEqual(
      ids,
      ids.toSorted((a, b) => a - b),
    );
  },
);
