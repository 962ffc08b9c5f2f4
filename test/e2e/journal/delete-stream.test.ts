import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { SecuredGateway } from '../../gateway/auth/secured-gateway.ts';
import { openClient, type TransportName, transports } from '../../sdk/client/conformance.ts';

const scope = new TeardownScope();
let gateway: SecuredGateway;
let appToken: string;

function connect(transport: TransportName, token?: string, cluster = gateway.cluster): Client {
  const client = openClient(cluster, transport, token);
  scope.teardown(() => client.close());
  return client;
}

const listNames = async ({ log }: Client, prefix: string): Promise<string[]> =>
  (await log.streams({ prefix })).streams.map(({ name }) => name);

test.before(async () => {
  gateway = new SecuredGateway(await TestCluster.start(scope, { count: 1, security: 'require' }));
  await gateway.waitUntilReady();
  ({ token: appToken } = await gateway.addUserWithGrants(
    ...['read', 'write', 'delete'].map(action => `journal:${action}:chat/`),
    ...['keys:read:chat/', 'keys:write:chat/', 'queues:submit:chat', 'queues:manage:chat'],
  ));
});
test.after.always(() => scope.end());

for (const transport of transports) {
  test.serial(
    `a prefix grant deletes its whole streams and nothing else (${transport})`,
    async t => {
      const [admin, app] = [connect(transport), connect(transport, appToken)];
      const [own, other] = [`chat/grant-${transport}`, `orders/${transport}`];
      for (const stream of [own, other]) await admin.log.append([{}, {}], { stream });
      const denied = { code: 'permissionDenied' };
      for (const trim of [{ stream: other }, { prefix: own }, { stream: own, before: 2 }])
        await t.throwsAsync(app.log.trim(trim), denied);
      await t.throwsAsync(
        app.transaction({ success: [{ op: 'deleteStream', stream: other }] }),
        denied,
      );
      for (const dryRun of [true, false])
        t.deepEqual(await app.log.trim({ stream: own, dryRun }), {
          trimmed: 2,
          more: false,
          consumers: [],
        });
      t.deepEqual([await listNames(admin, own), await listNames(admin, other)], [[], [other]]);
    },
  );

  test.serial(
    `one transaction cancels a job, and deletes its stream and keys (${transport})`,
    async t => {
      const app = connect(transport, appToken);
      const [stream, id] = [`chat/txn-${transport}/1`, `reply-${transport}`];
      const { last } = await app.log.append([{ text: 'a' }], { stream });
      await app.transaction({
        success: [
          { op: 'put', key: stream, value: 'title' },
          { op: 'addJobs', jobs: [{ queue: 'chat', id, payload: {} }] },
        ],
      });
      const seen: unknown[] = [];
      const follow = async (): Promise<void> => {
        for await (const { data } of app.log.tail({ stream, after: 0 })) seen.push(data['text']);
      };
      const ended = t.throwsAsync(follow(), { code: 'forgotten' });
      await until('the first entry', () => seen.length > 0);
      const remove = (after: number) =>
        app.transaction({
          success: [
            { op: 'cancelJob', id },
            { op: 'deleteStream', stream, after },
            { op: 'delete', key: stream },
          ],
        });
      await t.throwsAsync(remove(0), { code: 'streamConflict' });
      t.deepEqual((await remove(last)).results, [undefined, true, true]);
      await app.log.append([{ text: 'x' }], { stream, after: 0 });
      await ended;
      t.deepEqual(seen, ['a']);
    },
  );

  test.serial(`deletions under appends never leave a truncated stream (${transport})`, async t => {
    const { log } = connect(transport, appToken);
    const prefix = `chat/busy-${transport}/`;
    const stream = `${prefix}1`;
    for (let round = 0; round < 10; round += 1) {
      let isWriting = true;
      const writing = (async () => {
        while (isWriting) await log.append([{}], { stream });
      })();
      await log.append([{}], { stream });
      await log.trim({ stream }).finally(() => {
        isWriting = false;
      });
      await writing;
      await t.notThrowsAsync(Array.fromAsync(log.scan({ prefix })));
    }
  });

  test.serial(`300 streams are deleted at once (${transport})`, async t => {
    const app = connect(transport, appToken);
    const prefix = `chat/many-${transport}/`;
    const streams = Array.from({ length: 300 }, (_, at) => `${prefix}${at}`);
    await Promise.all(streams.map(stream => app.log.append([{}], { stream })));
    const results = await Promise.all(streams.map(stream => app.log.trim({ stream })));
    t.deepEqual([...new Set(results.map(({ trimmed }) => trimmed))], [1]);
    t.deepEqual(await listNames(app, prefix), []);
  });
}

test.serial('a deletion without a valid stream is refused', async t => {
  const client = connect('http');
  for (const fields of [{}, { stream: '' }, { prefix: 'chat/' }, { stream: 'a', history: '0' }]) {
    const body = `{"then":[${JSON.stringify({ op: 'delete_stream', ...fields })}]}`;
    t.like(await gateway.cluster.send('POST', '/v1/txn', body), { status: 422 });
  }
  for (const fields of [{ stream: undefined }, { stream: 'a', after: undefined }])
    await t.throwsAsync(
      client.transaction({ success: [{ op: 'deleteStream', ...fields } as never] }),
      {
        name: 'InvalidArgumentError',
      },
    );
});

test.serial(
  'below its feature level, the operation is refused and log.trim still deletes',
  async t => {
    const cluster = await TestCluster.create(t, { count: 1 });
    const hold = `GOSSIP_RAFT_FEATURE_LEVEL=${featureLevels.streamDeletion - 1}\n`;
    writeFileSync(join(cluster.folder, '.env'), hold);
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    for (const transport of transports) {
      const client = connect(transport, undefined, cluster);
      await client.log.append([{}], { stream: 'a' });
      await t.throwsAsync(client.transaction({ success: [{ op: 'deleteStream', stream: 'a' }] }), {
        code: 'level',
      });
      t.like(await client.log.trim({ stream: 'a' }), { trimmed: 1 });
      t.deepEqual(await listNames(client, ''), []);
    }
  },
);
