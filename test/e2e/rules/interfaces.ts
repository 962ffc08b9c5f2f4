import { join } from 'node:path';
import { Queue as BullQueue } from 'bullmq';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue } from '../../../src/sdk/jobs/queue/queue.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import type { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { EtcdClient } from '../../fixtures/etcd-client.ts';
import type { Calls, Scene, Skip } from './row.ts';

export type Target = Scene & { readonly etcdApi: EtcdApiCluster };
/** Makes a call of a row, and rejects if it is refused. */
type Run = (target: Target, given: never) => Promise<unknown>;
type Interface = {
  readonly name: string;
  /** Whether its errors have the codes of the HTTP API. */
  readonly hasCodes: boolean;
  /** Returns undefined if the row skips the interface. */
  bind(calls: Calls<never>): Run | undefined;
};

const define = <Key extends keyof Calls<never>>(
  name: string,
  key: Key,
  run: (call: Exclude<Calls<never>[Key], Skip>, target: Target, given: never) => Promise<unknown>,
): Interface => ({
  name,
  hasCodes: key === 'http',
  bind: ({ [key]: call }) =>
    'skip' in call ? undefined : (target, given) => run(call as never, target, given),
});

const http = define('HTTP', 'http', async (call, { etcdApi }, given) => {
  const [method, path, body] = call(given);
  const response = await etcdApi.cluster.send(method, path, body && JSON.stringify(body));
  if (response.status < 300) return;
  const { code, detail } = JSON.parse(response.body);
  throw Object.assign(new Error(detail), { code });
});

const sdkOverHttp = define('the SDK over HTTP', 'sdk', (call, target, given) =>
  call(target, given),
);

const sdkOverGrpc = define('the SDK over gRPC', 'sdk', async (call, { servers, name }, given) => {
  const [client, queue] = [createClient({ cluster: servers }), new Queue(servers, name)];
  await call({ client, queue }, given).finally(() => queue.close());
});

const cli = (flag: string, getValue: (target: Target) => string) =>
  define(`the CLI with ${flag}`, 'cli', async (call, target, given) => {
    const { code, stderr } = await runCli([...call(given), flag, getValue(target)]);
    if (code !== 0) throw new Error(stderr);
  });

const bullmq = (transport: string, getCluster: (target: Target) => Target['url' | 'servers']) =>
  define(`BullMQ over ${transport}`, 'bullmq', async (call, target, given) => {
    const factory = createBackendFactory(getCluster(target)) as never;
    const queue = new BullQueue(target.name, { connection: {} }, factory);
    await call(queue, given).finally(() => queue.close());
  });

const etcd = define("etcd's API", 'etcd', async (call, { etcdApi }, given) => {
  const client = new EtcdClient(etcdApi.endpoints[0] ?? '');
  await call(client, given).finally(() => client.close());
});

/** The console is missing because it sends the requests of HTTP. */
export const interfaces: readonly Interface[] = [
  http,
  sdkOverHttp,
  sdkOverGrpc,
  cli('--url', ({ url }) => url),
  cli('--config', ({ folder }) => join(folder, 'client.json')),
  bullmq('HTTP', ({ url }) => url),
  bullmq('gRPC', ({ servers }) => servers),
  etcd,
];
