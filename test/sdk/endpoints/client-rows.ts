import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import type * as Sdk from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import { stock } from '../client/stock-machine.ts';
import { aborted } from '../client/streams.ts';
import {
  assertEndpointError,
  type Entry,
  local,
  type Row,
  type RowContext,
  read,
  type Step,
  type Table,
  write,
} from './row.ts';

/** No renewal is due while a row runs. */
const longLived = { ttlMs: 600_000 };

/** A read of a key that has the value `a`. */
const readsKey =
  (call: (kv: Sdk.KeyValueStore, key: string) => Promise<unknown>, expected: unknown): Row =>
  async ({ client, direct, name }) => {
    await direct.kv.put(name, 'a');
    return read(() => call(client.kv, name), expected);
  };

/** A write to a key that has the value `1`. It leaves version 2, or with `deletes` no key. */
const writesKey =
  (call: (client: Sdk.Client, key: string) => Promise<unknown>, { deletes = false } = {}): Row =>
  async ({ client, direct, name }) => {
    await direct.kv.put(name, '1');
    return write(
      // A second application would find the key changed, and return a falsy value.
      async () => assert.ok(await call(client, name)),
      async () => (await direct.kv.get(name))?.version === (deletes ? undefined : 2),
    );
  };

type Stream = {
  readonly open: () => Sdk.Subscription<unknown>;
  readonly path: RegExp;
  readonly change: () => Promise<unknown>;
  readonly isChange: (item: never) => boolean;
};

/** Rows for a stream that starts after the fault, and for one that is open by then. */
function streamRows(describe: (context: RowContext) => Stream): Entry {
  const find = async (items: Sdk.Subscription<unknown>, { isChange }: Stream): Promise<boolean> => {
    for await (const item of items) if (isChange(item as never)) return true;
    return false;
  };
  return {
    starting(context) {
      const stream = describe(context);
      return read(async () => {
        const items = stream.open();
        await items.ready;
        await stream.change();
        return find(items, stream);
      }, true);
    },
    async open(context): Promise<Step> {
      const stream = describe(context);
      const items = stream.open();
      await items.ready;
      const found = find(items, stream);
      found.catch(() => undefined);
      await until('the stream', () => context.endpoint.isStreaming(stream.path));
      return {
        type: 'background',
        continues: async () => assert.ok(await stream.change().then(() => found)),
        fails: async () => void assertEndpointError(await context.firstRetry),
      };
    },
  };
}

const kv: Table<Sdk.KeyValueStore> = {
  text: readsKey(async (store, key) => (await store.text().get(key))?.value, 'a'),
  bytes: readsKey(async (store, key) => (await store.bytes().get(key))?.value, Buffer.from('a')),
  json: writesKey((client, key) => client.kv.json().put(key, {})),
  get: readsKey(async (store, key) => (await store.get(key))?.value, 'a'),
  count: readsKey((store, prefix) => store.count({ prefix }), 1),
  list: readsKey(async (store, prefix) => (await store.list({ prefix })).items.length, 1),
  scan: readsKey(async (store, prefix) => (await store.scan({ prefix }).next()).value?.value, 'a'),
  put: writesKey((client, key) => client.kv.put(key, 'b')),
  compareAndSet: writesKey((client, key) => client.kv.compareAndSet(key, { value: '1' }, 'b')),
  increment: writesKey((client, key) => client.kv.increment(key)),
  delete: writesKey((client, key) => client.kv.delete(key), { deletes: true }),
  deleteRange: writesKey((client, prefix) => client.kv.deleteRange({ prefix }), { deletes: true }),
  watch: streamRows(({ client, direct, name }) => ({
    open: () => client.kv.watch({ key: name }),
    path: /^\/v1\/watch/,
    change: () => direct.kv.put(name, 'b'),
    isChange: ({ value }: Sdk.KeyChange) => value === 'b',
  })),
};

const log: Table<Sdk.Journal> = {
  append: ({ client, direct, name }) =>
    write(
      () => client.log.append([{ name }]),
      async () => {
        const { entries } = await direct.log.read({ limit: 10_000 });
        return entries.filter(({ data }) => data['name'] === name).length === 1;
      },
    ),
  async read({ client, direct, name }) {
    await direct.log.append([{ name }]);
    const find = async () =>
      (await client.log.read({ limit: 10_000 })).entries.some(({ data }) => data['name'] === name);
    return read(find, true);
  },
  async scan({ client, direct, name: stream }) {
    const { first } = await direct.log.append([{}], { stream });
    return read(async () => (await client.log.scan({ stream }).next()).value?.seq, first);
  },
  async trim({ client, direct, name }) {
    await direct.log.append([{}], { stream: name });
    return write(
      () => client.log.trim({ stream: name }),
      async () => (await direct.log.read({ stream: name })).entries.length === 0,
    );
  },
  streams: ({ client, name }) =>
    read(() => client.log.streams({ prefix: name }), { streams: [], next: undefined }),
  consumers: ({ client }) => read(async () => Array.isArray(await client.log.consumers()), true),
  async consume({ client, direct, name }) {
    await direct.log.append([{}], { stream: name });
    const stop = new AbortController();
    const handler: Sdk.ConsumerHandler = async (_, { commit }) => {
      await commit({ success: [{ op: 'increment', key: name }] });
      stop.abort();
    };
    return write(
      () =>
        client.log.consume(name, handler, { stream: name, signal: stop.signal }).catch(error => {
          if (!stop.signal.aborted) throw error;
        }),
      async () => (await direct.log.consumers()).some(consumer => consumer.name === name),
    );
  },
  tail: streamRows(({ client, direct, name }) => ({
    open: () => client.log.tail(),
    path: /^\/v1\/entries\/tail/,
    change: () => direct.log.append([{ name }]),
    isChange: ({ data }: Sdk.LogEntry) => data['name'] === name,
  })),
};

const endsLease = ({ direct }: RowContext, id: number, call: () => Promise<unknown>): Step =>
  write(call, async () => (await direct.leases.get(id)) === undefined);

const lease: Table<Sdk.Lease> & { readonly renewal: Row } = {
  async revoke(context) {
    const granted = await context.client.leases.grant(longLived);
    return endsLease(context, granted.id, () => granted.revoke());
  },
  async renewal({ client, direct }) {
    const ttlMs = 10_000;
    const { id, signal } = await client.leases.grant({ ttlMs });
    return {
      type: 'background',
      async continues() {
        await wait(ttlMs);
        assert.equal(signal.aborted, false);
        assert.equal((await direct.leases.get(id))?.id, id);
      },
      fails: async () => assert.equal(Object(await aborted(signal)).code, 'leaseLost'),
    };
  },
};

const leases: Table<Sdk.Leases> = {
  grant({ client, direct }) {
    let id: number | undefined;
    return write(
      async () => {
        ({ id } = await client.leases.grant(longLived));
      },
      async () => id !== undefined && (await direct.leases.get(id)) !== undefined,
    );
  },
  async get({ client, direct }) {
    const { id } = await direct.leases.grant(longLived);
    return read(async () => (await client.leases.get(id))?.ttlMs, longLived.ttlMs);
  },
  async revoke(context) {
    const { id } = await context.direct.leases.grant(longLived);
    return endsLease(context, id, async () => assert.ok(await context.client.leases.revoke(id)));
  },
};

/** A call that leaves the lock with `holder`, or free if that is undefined. */
const setsHolder = (
  { direct, name }: RowContext,
  holder: string | undefined,
  call: () => Promise<unknown>,
): Step => write(call, async () => (await direct.locks.get(name))?.holder === holder);

const readsHolder =
  (call: (client: Sdk.Client, name: string) => Promise<Sdk.LockHolder | undefined>): Row =>
  async ({ client, direct, name }) => {
    await direct.locks.acquire(name, { holder: 'other', ...longLived });
    return read(async () => (await call(client, name))?.holder, 'other');
  };

const locks: Table<Sdk.Locks> & Table<Sdk.AcquiredLock> = {
  acquire: {
    free: context =>
      setsHolder(context, 'me', () =>
        context.client.locks.acquire(context.name, { holder: 'me', ...longLived }),
      ),
    async waiting({ client, direct, endpoint, name, firstRetry }) {
      const held = await direct.locks.acquire(name, longLived);
      const acquired = client.locks.acquire(name, { holder: 'me', ...longLived });
      acquired.catch(() => undefined);
      await until('the wait', () => endpoint.isStreaming(/\/watch$/));
      return {
        type: 'background',
        async continues() {
          await held.release();
          const { token } = await acquired;
          assert.deepEqual(await direct.locks.get(name), { holder: 'me', token });
        },
        fails: async () => void assertEndpointError(await firstRetry),
      };
    },
  },
  get: readsHolder((client, name) => client.locks.get(name)),
  async release(context) {
    const lock = await context.client.locks.acquire(context.name, longLived);
    return setsHolder(context, undefined, () => lock.release());
  },
};

const election: Table<Sdk.Election> & Table<Sdk.Leadership> = {
  campaign: context =>
    setsHolder(context, 'me', () =>
      context.client.election(context.name).campaign('me', longLived),
    ),
  leader: readsHolder((client, name) => client.election(name).leader()),
  observe: streamRows(({ client, direct, name }) => ({
    open: () => client.election(name).observe(),
    path: /\/watch$/,
    change: () => direct.election(name).campaign('other', longLived),
    isChange: (leader: Sdk.LockHolder | undefined) => leader?.holder === 'other',
  })),
  async resign(context) {
    const leadership = await context.client.election(context.name).campaign('me', longLived);
    return setsHolder(context, undefined, () => leadership.resign());
  },
};

export const compose = { ServiceType: 'Mock', services: { web: { image: 'web' } } };

/** A change to a deployment whose first release had one replica, and whose second has two. */
const changesDeployment =
  (
    call: (services: Sdk.Services, name: string) => Promise<unknown>,
    isApplied: (after: Sdk.Deployment | undefined) => boolean,
  ): Row =>
  async ({ client, direct, name }) => {
    await direct.services.deploy(compose, { name });
    const web = { image: 'next', deploy: { replicas: 2 } };
    await direct.services.deploy({ ...compose, services: { web } }, { name });
    return write(
      () => call(client.services, name),
      async () => isApplied(await direct.services.get(name)),
    );
  };
const hasReplicas = (count: number) => (deployment: Sdk.Deployment | undefined) =>
  deployment?.services[0]?.replicas === count;

const services: Table<Sdk.Services> = {
  deploy: ({ client, direct, name }) =>
    write(
      async () => assert.ok((await client.services.deploy(compose, { name })).changed),
      async () => (await direct.services.get(name)) !== undefined,
    ),
  async get({ client, direct, name }) {
    await direct.services.deploy(compose, { name });
    return read(async () => (await client.services.get(name))?.name, name);
  },
  async list({ client, direct, name }) {
    await direct.services.deploy(compose, { name });
    return read(async () => (await client.services.list()).includes(name), true);
  },
  scale: changesDeployment((all, name) => all.scale(name, 'web', 3), hasReplicas(3)),
  rollback: changesDeployment((all, name) => all.rollback(name), hasReplicas(1)),
  remove: changesDeployment(
    (all, name) => all.remove(name),
    after => !hasReplicas(2)(after),
  ),
  async restart({ client, direct, gatewayUrl, name }) {
    await direct.services.deploy(compose, { name });
    const readChangeTime = async (): Promise<number> => {
      const response = await fetch(`${gatewayUrl}/v1/deployments/${name}`);
      return Date.parse(Object(await response.json()).changed_at);
    };
    const deployedAtMs = await readChangeTime();
    await until('a later millisecond', () => Date.now() > deployedAtMs);
    return write(
      () => client.services.restart(name),
      async () => (await readChangeTime()) > deployedAtMs,
    );
  },
};

const machine: Record<keyof Sdk.MachineClient<typeof stock>, Entry> = {
  commands: ({ client, direct, name: item }) =>
    write(
      () => client.machine(stock).commands.change({ item, by: 1 }),
      async () => (await direct.machine(stock).queries.count(item)) === 1,
    ),
  async queries({ client, direct, name: item }) {
    await direct.machine(stock).commands.change({ item, by: 7 });
    return read(() => client.machine(stock).queries.count(item), 7);
  },
  operations: local,
};

const cluster: Table<Sdk.ClusterInfo> = {
  status: ({ client }) => read(async () => (await client.cluster.status()).leader, 'n0'),
};

export const clientRows: Record<Exclude<keyof Sdk.Client, symbol>, Entry> = {
  kv,
  log,
  leases: { ...leases, lease },
  locks,
  election,
  services,
  machine,
  cluster,
  transaction: writesKey(async (client, key) => {
    const success = [{ op: 'increment', key }] as const;
    return (await client.transaction({ compare: [{ key, value: '1' }], success })).succeeded;
  }),
  lock: writesKey((client, key) =>
    client.lock(key, fence => client.kv.increment(key, 1, { fence }), longLived),
  ),
  async close({ client, direct, name }) {
    await client.locks.acquire(name, longLived);
    return {
      type: 'background',
      async continues() {
        await client.close();
        assert.equal(await direct.locks.get(name), undefined);
      },
      // The lock then expires.
      fails: () => assert.doesNotReject(client.close()),
    };
  },
};
