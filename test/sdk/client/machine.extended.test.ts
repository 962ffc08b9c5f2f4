import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { SecuredGateway } from '../../gateway/auth/secured-gateway.ts';
import { openClient, transports } from './conformance.ts';
import { stock } from './stock-machine.ts';
import { range } from './streams.ts';

const scope = new TeardownScope();
let cluster: TestCluster;
test.before(async () => {
  cluster = await TestCluster.create(scope, { count: 1, timing: 'default', security: 'require' });
  const file = join(cluster.folder, 'machine.mjs');
  const source = new URL('stock-machine.js', import.meta.url);
  writeFileSync(file, `export { stock as default } from '${source}';`);
  cluster.extraFlags.set('n0', ['--machine', file]);
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();
  await new SecuredGateway(cluster).waitUntilReady();
});
test.after.always(() => scope.end());

for (const transport of transports) {
  const open = (t: ExecutionContext, token?: string) => {
    const client = openClient(cluster, transport, token);
    t.teardown(() => client.close());
    return client;
  };

  test(`${transport}: commands and queries are typed, and each command runs once`, async t => {
    const { commands, queries } = open(t).machine(stock);
    const item = `${transport} pens`;
    const counts: number[] = await Promise.all(
      range(50).map(() => commands.change({ item, by: 1 })),
    );
    t.deepEqual(
      counts.sort((a, b) => a - b),
      range(50, 1),
    );
    for (const _ of range(2)) {
      t.is(await commands.change({ item, by: 5 }, { idempotencyKey: transport }), 55);
    }
    t.is<number, number>(await queries.count(item, { consistency: 'quorum' }), 55);
    t.true((await queries.size()) > 0);
    t.is(await commands.nothing(), undefined);
    t.true((await commands.time()) > Date.UTC(2020, 0));
    for (const input of [null, 0, '', false, ['é', { '\ud800': '\0' }]]) {
      t.deepEqual(await commands.echo(input), input);
    }
  });

  test(`${transport}: errors of the machine and of the arguments reach the caller`, async t => {
    const client = open(t);
    const { commands, queries } = client.machine(stock);
    const thrown = await t.throwsAsync(commands.change({ item: 'ink', by: -1 }));
    t.like(thrown, { code: 'machineFailed', reason: 'soldOut', message: 'ink is sold out' });
    // @ts-expect-error The input is required.
    await t.throwsAsync(commands.change(), { code: 'machineFailed' });
    await t.throwsAsync(commands.change({ item: 'ink', by: Number.NaN }), { message: /input\.by/ });
    // @ts-expect-error The option is misspelled.
    await t.throwsAsync(queries.count('ink', { timeout: 1 }), { message: /"timeoutMs"/ });
    const huge = 'x'.repeat(1024 * 1024);
    await t.throwsAsync(commands.echo(huge), { code: 'tooLarge' });
    await t.throwsAsync(queries.count(huge), { code: 'tooLarge' });
    for (const other of [
      { ...stock, version: 3 },
      { ...stock, name: 'other' },
    ]) {
      await t.throwsAsync(client.machine(other).commands.nothing(), { code: 'machineNotFound' });
      await t.throwsAsync(client.machine(other).queries.size(), { code: 'machineNotFound' });
    }
    // @ts-expect-error A name is not a definition.
    t.throws(() => client.machine('stock'), { message: /expected the result of defineMachine/ });
  });

  test(`${transport}: a command commits atomically with keys`, async t => {
    const client = open(t);
    const { operations, queries } = client.machine(stock);
    const item = `${transport} paper`;
    const order = (by: number) =>
      client.transaction({
        success: [{ op: 'increment', key: item }, operations.change({ item, by })],
      });
    await t.throwsAsync(order(-1), { code: 'machineFailed', message: /^operation 1 / });
    const outcome = await order(3);
    const results: [number, number] | undefined = outcome.succeeded ? outcome.results : undefined;
    t.deepEqual(results, [1, 3]);
    t.is(await queries.count(item), 3);
  });

  test(`${transport}: a token needs a grant on the machine`, async t => {
    const gateway = new SecuredGateway(cluster);
    const openWith = async (grant: string) =>
      open(t, (await gateway.addUserWithGrants(grant)).token).machine(stock);
    const denied = { code: 'permissionDenied' };
    const writer = await openWith('machines:write:stock');
    await writer.commands.nothing();
    t.is(await writer.queries.count('none'), 0);
    const reader = await openWith('machines:read:stock');
    t.is(await reader.queries.count('none'), 0);
    await t.throwsAsync(reader.commands.nothing(), denied);
    const stranger = await openWith('machines:write:other');
    await t.throwsAsync(stranger.commands.nothing(), denied);
    await t.throwsAsync(stranger.queries.size(), denied);
  });
}
