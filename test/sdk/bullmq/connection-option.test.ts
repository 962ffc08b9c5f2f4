import { inspect } from 'node:util';
import test from 'ava';
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';
import { RedisAddresses, rejectDatabase } from '../../../src/sdk/bullmq/connection-option.ts';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { withMockGateway } from '../jobs/mock-gateway.ts';

const refusal = { code: 'invalidArgument', message: /^(?!.*secret).*database 2,.*"prefix"/ };

test("each of BullMQ's classes refuses a database other than 0, however it is selected", t =>
  withMockGateway(
    () => t.fail('a request was sent'),
    async url => {
      const factory = createBackendFactory(url);
      for (const connection of [
        { db: 2 },
        { db: '2' },
        { database: 2 },
        { redisOptions: { db: 2 } },
        { url: 'rediss://ada:secret@redis:6379/2?family=6', db: 0 },
        { url: 'redis://redis?family=6&db=2' },
        { url: '/run/redis.sock?db=2' },
        'redis:6379/2',
        new URL('redis://redis/2'),
        // The fields that the clients of ioredis and node-redis have.
        { options: { db: 2 } },
        { options: { db: 0 }, condition: { select: 2 } },
        { options: { redisOptions: { db: 2 } } },
        { options: { url: 'redis://redis/2' } },
      ]) {
        const options = { connection };
        for (const [created, ...args] of [
          [Queue, 'q', options],
          [QueueEvents, 'q', options],
          [Worker, 'q', async () => 1, options],
          [FlowProducer, options],
        ] as const) {
          const create = () => Reflect.construct(created, [...args, factory]);
          t.throws(create, refusal, `${created.name} ${inspect(connection)}`);
        }
      }
    },
  ));

test('a connection that selects database 0 or none is accepted', t => {
  for (const connection of [
    undefined,
    {},
    { host: 'redis', port: 6379, db: 0 },
    { db: '0', url: null },
    { url: 'redis://10.0.0.2:6379/0' },
    { url: 'redis://2' },
    { url: 'unix:///run/redis/2' },
    { options: { db: 0 }, condition: null },
  ])
    t.notThrows(() => rejectDatabase(connection), inspect(connection));
});

test('a factory refuses a second Redis server for one queue, unless its prefix differs', t =>
  withMockGateway(
    (_, response) => response.writeHead(403).end('{"code":"permissionDenied"}'),
    async url => {
      const factory = createBackendFactory(url);
      const create = (name: string, options: object): Queue =>
        Reflect.construct(Queue, [name, { ...options, skipMetasUpdate: true }, factory]);
      const queues = [
        create('mail', { connection: { host: 'eu' } }),
        create('mail', { connection: { host: 'us' }, prefix: 'us' }),
        create('post', { connection: { host: 'us' } }),
      ];
      const message = /^(?!.*secret).*eu:6379 and one to .*"prefix"/;
      for (const connection of [
        { host: 'us' },
        { host: 'eu', port: 6380 },
        { url: 'redis://ada:secret@us' },
        { options: { socket: { host: 'us' } } },
      ])
        t.throws(() => create('mail', { connection }), { code: 'invalidArgument', message });
      await Promise.all(queues.map(queue => queue.close()));
    },
  ));

test('the spellings of one Redis server, and connections that name none, share a queue', t => {
  const addresses = new RedisAddresses();
  for (const connection of [
    { host: 'localhost' },
    {},
    undefined,
    { port: '6379' },
    { options: { host: '127.0.0.1', port: 6379 } },
    'redis://ada:secret@[::1]/0',
    { url: 'LOCALHOST:6379' },
  ])
    t.notThrows(() => addresses.check('mail', connection), inspect(connection));
});
