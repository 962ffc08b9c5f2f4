import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { connectEtcd3 } from '../comparison/etcd-systems.ts';
import { stepNames } from '../steps-systems.ts';
import type { Build } from './build.ts';

/* The calls of `npm run bench -- wide`, by interface. */

export type Input = {
  /** The value of a key, the data of a job or the result of a step. */
  readonly value: string;
  /** The entries of an append or a page. */
  readonly events: readonly object[];
};

type Context = Input & {
  readonly build: Build;
  /** Ends with the row. */
  readonly scope: TeardownScope;
  /** The row's own name for a key, stream or queue. */
  readonly name: string;
};

type Call = () => Promise<unknown>;

export type Work = {
  readonly name: string;
  /** Whether the call ignores the input. */
  readonly hasOneSize?: boolean;
  readonly callers?: number;
  open(context: Context): Promise<Call> | Call;
};

export const defaultCallers = 16;
const appendsPerConsumer = 40;

let nameCount = 0;
const createName = (base: string): string => {
  nameCount += 1;
  return `${base}-${nameCount}`;
};
const pickKey = (base: string): string => `${base}-${randomInt(100)}`;

const storeKey = ({ build, name, value }: Context) => build.clients.gRPC.kv.put(name, value);
const storeStream = ({ build, name, events }: Context) =>
  build.clients.gRPC.log.append(events, { stream: name });

/** Opens the row's queue, and removes its jobs at the end, so that the next rows have the memory. */
function openQueue({ build, scope, name }: Context, transport: keyof Build['clients'] = 'gRPC') {
  const queue = new build.jobs.Queue(build.clients[transport], name);
  scope.teardown(async () => {
    for (const state of ['ready', 'done'] as const) await queue.clean({ state });
    queue.close();
  });
  return queue;
}

export function listSdkWork(transport: keyof Build['clients']): readonly Work[] {
  const getClient = ({ build }: Context) => build.clients[transport];
  const createJobWork = (name: string, steps: readonly string[]): Work => ({
    name,
    async open(context) {
      const { build, scope, value } = context;
      const queue = openQueue(context, transport);
      const worker = new build.jobs.Worker(
        getClient(context),
        queue.name,
        async (_, { step }) => {
          for (const stepName of steps) await step(stepName, () => value);
        },
        { concurrency: defaultCallers },
      );
      scope.teardown(() => worker.close());
      await worker.waitUntilReady();
      return async () => {
        const { id } = await queue.add('work', value);
        assert.equal((await queue.finished(id)).state, 'done');
      };
    },
  });
  return [
    {
      name: 'append',
      open: context => () =>
        getClient(context).log.append(context.events, { stream: pickKey(context.name) }),
    },
    {
      name: 'read a stream',
      async open(context) {
        await storeStream(context);
        return async () => {
          const page = await getClient(context).log.read({ stream: context.name, limit: 1000 });
          assert.equal(page.entries.length, context.events.length);
        };
      },
    },
    {
      name: `consume ${appendsPerConsumer} appends`,
      callers: 1,
      async open(context) {
        await Promise.all(Array.from({ length: appendsPerConsumer }, () => storeStream(context)));
        return async () => {
          let count = 0;
          await getClient(context).log.consume(
            createName(context.name),
            entries => {
              count += entries.length;
            },
            { stream: context.name, limit: 2 * context.events.length, untilCaughtUp: true },
          );
          assert.equal(count, appendsPerConsumer * context.events.length);
        };
      },
    },
    {
      name: 'put a key',
      open: context => () => getClient(context).kv.put(pickKey(context.name), context.value),
    },
    {
      name: 'get a key',
      async open(context) {
        await storeKey(context);
        return async () =>
          assert.equal((await getClient(context).kv.get(context.name))?.value, context.value);
      },
    },
    {
      name: 'lock and release',
      hasOneSize: true,
      open: context => () => getClient(context).lock(createName(context.name), () => undefined),
    },
    {
      name: 'add a job',
      open(context) {
        const queue = openQueue(context, transport);
        return () => queue.add('work', context.value);
      },
    },
    createJobWork('run a job', []),
    createJobWork(`run ${stepNames.length} steps`, stepNames),
  ];
}

/** Sends a request that must succeed to the leader's gateway, and returns the response's body. */
async function send({ build }: Context, method: string, path: string, body?: string) {
  const { url, access } = build;
  const headers = {
    'content-type': path.startsWith('/v1/kv/') ? 'text/plain' : 'application/json',
    'x-gossip-raft': '1',
    ...(access && { authorization: `Bearer ${access.token}` }),
  };
  const request = access
    ? requestHttps(url + path, { method, headers, ca: access.ca })
    : requestHttp(url + path, { method, headers });
  const [response] = (await once(request.end(body), 'response')) as [IncomingMessage];
  const content = await text(response);
  assert.ok(Number(response.statusCode) < 300, content);
  return content;
}

export const httpWork: readonly Work[] = [
  {
    name: 'append',
    open(context) {
      const body = JSON.stringify(context.events);
      return () => send(context, 'POST', `/put_all?stream=${pickKey(context.name)}`, body);
    },
  },
  {
    name: 'read a stream',
    async open(context) {
      await storeStream(context);
      return () => send(context, 'GET', `/v1/entries?stream=${context.name}&limit=1000`);
    },
  },
  {
    name: 'put a key',
    open: context => () => send(context, 'PUT', `/v1/kv/${pickKey(context.name)}`, context.value),
  },
  {
    name: 'get a key',
    async open(context) {
      await storeKey(context);
      return () => send(context, 'GET', `/v1/kv/${context.name}`);
    },
  },
  {
    name: 'lock and release',
    hasOneSize: true,
    open: context => async () => {
      const path = `/v1/locks/${createName(context.name)}`;
      const lock = await send(context, 'POST', `${path}/acquire`, '{"holder":"bench","ttl":10}');
      await send(context, 'POST', `${path}/release`, `{"token":${JSON.parse(lock).token}}`);
    },
  },
  {
    name: 'add a job',
    open(context) {
      const body = JSON.stringify({ queue: openQueue(context).name, payload: context.value });
      return () => send(context, 'POST', '/v1/jobs', body);
    },
  },
];

const openEtcd = ({ build: { etcdEndpoint, access }, scope }: Context) =>
  connectEtcd3(
    scope,
    etcdEndpoint,
    access && {
      hosts: `https://${etcdEndpoint.replace('127.0.0.1', 'localhost')}`,
      credentials: { rootCertificate: Buffer.from(access.ca) },
      auth: { username: access.user, password: access.token },
    },
  );

export const etcdWork: readonly Work[] = [
  {
    name: 'put a key',
    open(context) {
      const client = openEtcd(context);
      return () => client.put(pickKey(context.name)).value(context.value).exec();
    },
  },
  {
    name: 'get a key',
    async open(context) {
      await storeKey(context);
      const client = openEtcd(context);
      return async () => assert.equal(await client.get(context.name).string(), context.value);
    },
  },
  {
    name: 'lock and release',
    hasOneSize: true,
    open(context) {
      const client = openEtcd(context);
      return () => client.lock(createName(context.name)).do(() => undefined);
    },
  },
];

/** Runs a command that must succeed. */
async function runCli({ build }: Context, args: readonly string[], input = ''): Promise<void> {
  const { program, url, access } = build;
  const env = { ...process.env, GOSSIP_RAFT_URL: url, GOSSIP_RAFT_TOKEN: access?.token };
  const flags = access ? ['--ca', access.caFile] : [];
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const child = spawn(process.execPath, [program, ...args.toSpliced(end, 0, ...flags)], { env });
  child.stdin.end(input);
  child.stdout.resume();
  const [[code], errors] = await Promise.all([once(child, 'close'), text(child.stderr)]);
  assert.equal(code, 0, errors);
}

export const cliWork: readonly Work[] = [
  {
    name: 'append',
    open: context => () =>
      runCli(context, ['put', '--stream', context.name], JSON.stringify(context.events)),
  },
  {
    name: 'read a stream',
    async open(context) {
      await storeStream(context);
      return () => runCli(context, ['log', '--stream', context.name]);
    },
  },
  {
    name: 'put a key',
    open: context => () => runCli(context, ['kv', 'SET', context.name, context.value]),
  },
  {
    name: 'lock and release',
    hasOneSize: true,
    open: context => () => runCli(context, ['lock', context.name, '--', 'true']),
  },
  {
    name: 'add a job',
    open(context) {
      const { name } = openQueue(context);
      return () => runCli(context, ['job', 'add', name], JSON.stringify(context.value));
    },
  },
];
