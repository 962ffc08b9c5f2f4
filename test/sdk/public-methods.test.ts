import { EventEmitter, once } from 'node:events';
import test from 'ava';
import { ClusterClient, connect, createClient, TextKeys } from '../../src/sdk/client.ts';
import { FlowProducer, Queue, QueueEvents, Worker } from '../../src/sdk/jobs/index.ts';
import { respond, withMockGateways } from './client/mock-gateways.ts';

const fence = { name: 'lock', token: 1 };
/** No function has five parameters. */
const surplus = [...Array.from({ length: 4 }), { fence }];
const call = async (owner: object, name: string, ...args: unknown[]) =>
  await Reflect.apply(Reflect.get(owner, name), owner, args);

function listMethods(owner: object): string[] {
  if (owner === Object.prototype || owner === EventEmitter.prototype) return [];
  const names = Object.entries(Object.getOwnPropertyDescriptors(owner)).flatMap(
    ([name, { value }]) => (typeof value === 'function' && name !== 'constructor' ? name : []),
  );
  return [...names, ...listMethods(Object.getPrototypeOf(owner))];
}

test('every public method refuses a surplus object of options', t =>
  withMockGateways([() => t.fail('a request was sent')], async ({ client }) => {
    const functions = { run: () => 0 };
    const machine = client.machine({
      name: 'm',
      version: 1,
      commands: functions,
      queries: functions,
    } as never);
    const classes = [Queue, QueueEvents, Worker, FlowProducer, TextKeys];
    const owners: object[] = [
      { createClient, connect },
      client,
      ...Object.values(client),
      client.election('e'),
      ...Object.values(machine),
      ...[...classes, ClusterClient].map(({ prototype }) => prototype),
    ];
    const message = /further \{ fence \}|takes no options|is not supported/;
    for (const owner of owners) {
      for (const name of listMethods(owner)) {
        const expected = { code: 'invalidArgument', message };
        await t.throwsAsync(call(owner, name, 'id', ...surplus), expected, name);
      }
    }
    for (const created of classes) t.throws(() => Reflect.construct(created, surplus), { message });
    await t.throwsAsync(call(Queue.prototype, 'addBulk', [], { delayMs: 1 }), {
      message: /further/,
    });
    await t.throwsAsync(call(Queue.prototype, 'clean', {}, { limit: 1 }), { message: /further/ });
  }));

test('a promise is refused wherever an object of fields is expected', t =>
  withMockGateways([() => t.fail('a request was sent')], async ({ client }) => {
    const promise = Promise.resolve({}) as never;
    const queue = new Queue(client, 'q');
    t.teardown(() => queue.close());
    for (const run of [
      () => client.transaction(promise),
      () => client.kv.put('a', '', promise),
      () => client.log.append([{}], promise),
      () => client.log.tail(promise),
      () => new Queue(client, 'q', promise),
      () => new Queue(client, 'q', { defaultJobOptions: promise }),
      () => queue.add('a', 1, promise),
      () => queue.add('a', 1, { backoff: promise }),
      () => queue.addBulk([promise]),
      () => queue.configure({ defaults: promise }),
      () => queue.list(promise),
    ])
      await t.throwsAsync(async () => run(), { message: /is a promise/ }, String(run));
  }));

const page = { revision: 1, count: 7, keys: [], cursor: null };

test('a method can be passed to map, and a surplus time limit only causes a warning', t =>
  withMockGateways([(_, response) => respond(response, page)], async ({ client: { kv } }) => {
    const range = { prefix: 'a' };
    t.deepEqual(await Promise.all([range].map(kv.count, kv)), [7]);
    t.is(await call(kv, 'count', range, 'range', { range }), 7);
    t.is(await call(kv, 'count', range, { revision: undefined }), 7);
    const warning = once(process, 'warning');
    t.is(await call(kv, 'count', range, { timeoutMs: 1 }), 7);
    t.regex(String(await warning), /kv\.count takes 1 argument/);
  }));

test('a scan reads its range before its loop starts', t =>
  withMockGateways([(_, response) => respond(response, page)], async ({ client, requests }) => {
    const range = { prefix: 'first' };
    const scan = client.kv.scan(range);
    range.prefix = 'second';
    await scan.next();
    t.regex(requests[0]?.url ?? '', /first/);
  }));
