import test from 'ava';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { SecuredGateway } from './auth/secured-gateway.ts';

/* The only gateway runs in the process of n0. Each test continues from the previous one. */

const scope = new TeardownScope();
let cluster: TestCluster;

test.before(async () => {
  cluster = await TestCluster.create(scope, { timing: 'default' });
  cluster.extraFlags.set('n0', ['--http', String(cluster.gatewayPort)]);
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.leader();
});
test.after.always(() => scope.end());

const moveLeadership = (to: string): Promise<unknown> =>
  until(`${to} to lead`, async () => {
    if ((await cluster.leader()) === to) return true;
    await cluster.send('POST', '/v1/leader/transfer', JSON.stringify({ to }));
    return false;
  });

/** A call within the process has no port. */
const waitForLocalCalls = (): Promise<unknown> =>
  until('the gateway to call its server directly', async () => {
    const { body } = await cluster.get<{ clients?: { address: string }[] }>('/v1/cluster');
    return body.clients?.length === 1 && body.clients[0]?.address === '127.0.0.1:0';
  });

const patientHeaders = { 'x-deadline-ms': '60000' };

test.serial(
  'an embedded gateway applies each write once while leadership moves to and from its server',
  async t => {
    let [isMoving, writeCount] = [true, 0];
    const increment = async (): Promise<void> => {
      while (isMoving) {
        t.like(await cluster.send('POST', '/v1/kv/n/incr', undefined, patientHeaders), {
          status: 200,
        });
        writeCount += 1;
      }
    };
    const writers = [increment(), increment(), increment()];
    for (const id of ['n0', 'n1', 'n0']) await moveLeadership(id);
    await waitForLocalCalls();
    isMoving = false;
    await Promise.all(writers);
    t.like(await cluster.send('GET', '/v1/kv/n'), { body: String(writeCount) });
  },
);

test.serial(
  'an embedded gateway stores and returns small binary values and values of several chunks',
  async t => {
    for (const length of [256, 1_000_000]) {
      const value = Uint8Array.from({ length }, (_, index) => index % 256);
      t.like(await cluster.send('PUT', `/v1/kv/${length}`, value, patientHeaders), { status: 201 });
      const response = await cluster.fetch(`/v1/kv/${length}`);
      t.true(Buffer.from(await response.arrayBuffer()).equals(value));
    }
  },
);

test.serial(
  'the server checks the tokens and grants of its embedded gateway after security is enabled',
  async t => {
    const gateway = new SecuredGateway(cluster);
    for (const mode of ['accept', 'connect', 'require'] as const) {
      await cluster.setSecurityMode(mode);
      await until(`mode ${mode}`, () =>
        cluster.ids.every(id => cluster.output(id).includes(`mode is "${mode}"`)),
      );
    }
    await gateway.waitUntilReady();
    await moveLeadership('n0');
    await waitForLocalCalls();
    const user = await gateway.addUserWithGrants('keys:read:own/', 'keys:write:own/');
    const access = async (key: string): Promise<number[]> => [
      await gateway.status(user.token, `PUT /v1/kv/${key}`, {}),
      await gateway.status(user.token, `GET /v1/kv/${key}`),
    ];
    t.deepEqual(await access('own/a'), [201, 200]);
    t.deepEqual(await access('n'), [403, 403]);
    await gateway.revoke(user);
    t.deepEqual(await access('own/a'), [401, 401]);
  },
);
