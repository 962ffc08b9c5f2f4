import { resolve } from 'node:path';
import type * as ClientSdk from '../../../src/sdk/client.ts';
import type * as JobsSdk from '../../../src/sdk/jobs/index.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { readCpuTimeUs } from '../queue-targets.ts';
import { loadSdk, startServers } from '../stores.ts';
import { requestTimeoutMs } from '../target.ts';
import { connectEtcd3, startEtcd } from './etcd-systems.ts';
import type { RestartableSystem } from './row.ts';

/* Three servers, each with the client that its users have. */

export type ClientSystem = RestartableSystem & { readonly name: string; cpuUs(): number };

export type EventSystem = ClientSystem & {
  /** Appends atomically, and returns the last sequence number. */
  append(events: readonly object[], stream?: string): Promise<number>;
  /** Reads and parses the events from `first` to `last`. Returns how many arrived. */
  replay(first: number, last: number): Promise<number>;
  read(seq: number): Promise<unknown>;
  addJob(data: object): Promise<unknown>;
};

export type KeySystem = ClientSystem & {
  put(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
};

/** Starts the servers and the SDK of the built checkout in `folder`. */
export async function startClient(
  scope: TeardownScope,
  name: string,
  folder: string,
): Promise<EventSystem & KeySystem> {
  const { createClient } = await loadSdk<typeof ClientSdk>(folder, 'client.js');
  const { Queue } = await loadSdk<typeof JobsSdk>(folder, 'jobs/index.js');
  const { endpoints, cpuUs, restart } = await startServers(scope, resolve(folder, 'dist/main.js'));
  const client = createClient({ endpoints, timeoutMs: requestTimeoutMs });
  scope.teardown(() => client.close());
  const queue = new Queue(client, 'bench');
  scope.teardown(() => queue.close());
  const { log, kv } = client;
  return {
    name,
    cpuUs,
    restart,
    append: async (events, stream) =>
      (await log.append(events, stream === undefined ? {} : { stream })).last,
    async replay(from, last) {
      let count = 0;
      for await (const { seq } of log.tail({ from })) {
        count += 1;
        if (seq === last) break;
      }
      return count;
    },
    read: async from => (await log.read({ from, limit: 1 })).entries[0]?.data,
    addJob: data => queue.add('work', data),
    put: (key, value) => kv.put(key, value),
    get: async key => (await kv.get(key))?.value,
  };
}

export async function startEtcd3(scope: TeardownScope): Promise<KeySystem> {
  const { name, servers, listEndpoints } = await startEtcd(scope);
  const [leader = ''] = await listEndpoints();
  const client = connectEtcd3(scope, leader);
  return {
    name,
    cpuUs: () => readCpuTimeUs(servers),
    put: (key, value) => client.put(key).value(value).exec(),
    get: key => client.get(key).string(),
  };
}
