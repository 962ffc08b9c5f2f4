import assert from 'node:assert/strict';
import { system, wait } from '../../../src/common/platform/system.ts';
import { waitForConsumers } from '../../../src/requests/consumer-wait.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import type {
  ConsumeOptions,
  ConsumerHandler,
} from '../../../src/sdk/client/consumers/consumer-options.ts';
import { readAfter } from '../../../src/sdk/client/transport/bounded-reads.ts';
import { GrpcTransport } from '../../../src/sdk/client/transport/grpc-transport.ts';
import { createSdk } from '../../../src/simulation/clients/shipped-clients.ts';
import type { Case } from '../../fixtures/cases.ts';
import {
  countReads,
  createEntries,
  farRoundTripMinMs,
  inRegions,
  type Regions,
  setLagging,
  timeoutMs,
  until,
} from './distant-client.ts';

const stream = 's';

/** Starts a consumer, and returns the numbers of the entries that it has handled. */
function consume(
  { log }: Client,
  options: ConsumeOptions = {},
  handler?: ConsumerHandler,
): number[] {
  const seqs: number[] = [];
  const record: ConsumerHandler = async (entries, context) => {
    seqs.push(...entries.map(({ seq }) => seq));
    await handler?.(entries, context);
  };
  // It ends with the simulation.
  log.consume('c', record, { stream, onError: () => undefined, ...options }).catch(() => undefined);
  return seqs;
}

async function measureLagMs({ home }: Regions, seqs: readonly number[]): Promise<number> {
  const { first } = await home.log.append([{}], { stream });
  const appendedAtMs = system.now();
  await until(`entry ${first}`, () => seqs.includes(first));
  return system.now() - appendedAtMs;
}

/** The follower stays fresh enough for `bounded` reads, but gets no news for this long. */
function delayLinks({ cluster, near }: Regions, delayMs: number): void {
  for (const { id } of cluster.servers)
    cluster.env.network.degrade(id, near.id, { loss: 0, delayMs });
}

function beforeFirst(
  transport: GrpcTransport,
  name: 'listConsumers' | 'waitForConsumers',
  run: () => Promise<unknown>,
): void {
  const method = transport[name];
  const intercept = async (...call: unknown[]): Promise<unknown> => {
    Object.assign(transport, { [name]: method });
    await run();
    return await Reflect.apply(method, transport, call);
  };
  Object.assign(transport, { [name]: intercept });
}

export const consumerCases: readonly Case[] = [
  inRegions('a consumer gets an entry without a round trip to the leader', {}, async regions => {
    const seqs = consume(regions.sdk);
    await wait(3000);
    for (let count = 0; count < 10; count += 1) {
      assert.ok((await measureLagMs(regions, seqs)) < farRoundTripMinMs / 4);
      await wait(700);
    }
  }),
  inRegions(
    'a consumer reads its backlog at the nearest server',
    {},
    async ({ cluster, home, sdk }) => {
      await home.log.append(createEntries(100), { stream });
      const readCount = countReads(cluster.get('n0'));
      const seqs = consume(sdk, { limit: 2, ttlMs: 600_000 });
      await until('the backlog', () => seqs.length === 100);
      assert.ok(countReads(cluster.get('n0')) - readCount < 10);
    },
  ),
  inRegions(
    'a consumer uses only the leader if all servers are equally near',
    { near: 'all' },
    async regions => {
      const seqs = consume(regions.sdk);
      for (let count = 0; count < 10; count += 1) await measureLagMs(regions, seqs);
      assert.deepEqual(regions.cluster.servers.slice(1).map(countReads), [0, 0]);
    },
  ),
  ...Object.entries<(regions: Regions) => void>({
    'is cut off': ({ cluster, near }) => {
      for (const { id } of cluster.servers) cluster.cut(id, near.id);
    },
    'gets no entries': regions => setLagging(regions, true),
    hangs: ({ near }) => near.pause(),
  }).map(([fault, inject]) =>
    inRegions(
      `a consumer turns to the leader when the nearest server ${fault}`,
      {},
      async regions => {
        const seqs = consume(regions.sdk);
        await wait(3000);
        inject(regions);
        for (let count = 0; count < 3; count += 1)
          assert.ok((await measureLagMs(regions, seqs)) < 5000);
      },
    ),
  ),
  ...['before', 'after'].map(time =>
    inRegions(
      `a handler gets no entry that it has trimmed ${time} its commit`,
      {},
      async regions => {
        const { home, sdk } = regions;
        await home.log.append(createEntries(6), { stream });
        const seqs = consume(
          sdk,
          { limit: 2, allowTruncated: true },
          async ([entry], { commit }) => {
            if (entry?.seq !== 1) return;
            if (time === 'after') await commit({});
            delayLinks(regions, 400);
            await home.log.trim({ stream, before: 5, force: true });
          },
        );
        await until('the last entry', () => seqs.includes(6));
        assert.deepEqual(seqs, [1, 2, 5, 6]);
      },
    ),
  ),
  inRegions(
    'a woken handler gets no entry that it has trimmed after its commit',
    {},
    async regions => {
      const { home, sdk } = regions;
      await home.log.append([{}], { stream });
      const seqs = consume(sdk, { allowTruncated: true }, async ([entry], { commit }) => {
        if (entry?.seq !== 1) return;
        await commit({});
        await home.log.append([{}], { stream });
        await wait(100);
        delayLinks(regions, 400);
        await home.log.trim({ stream, force: true });
        await home.log.append([{}], { stream });
      });
      await until('the last entry', () => seqs.includes(3));
      assert.deepEqual(seqs, [1, 3]);
    },
  ),
  ...Object.entries({ 'the oldest entry': {}, 'a position': { from: 1 } }).map(([name, start]) =>
    inRegions(
      `untilCaughtUp from ${name} includes the entries that the nearest server lacks`,
      {},
      async regions => {
        const { home, client } = regions;
        const transport = new GrpcTransport(client);
        await home.log.append(createEntries(2), { stream });
        beforeFirst(transport, 'listConsumers', async () => {
          delayLinks(regions, 600);
          await home.log.append(createEntries(2), { stream });
        });
        const seqs: number[] = [];
        const handler: ConsumerHandler = entries =>
          void seqs.push(...entries.map(({ seq }) => seq));
        await createSdk(transport, timeoutMs).log.consume('c', handler, {
          stream,
          ...start,
          untilCaughtUp: true,
        });
        assert.deepEqual(seqs, [1, 2, 3, 4]);
      },
    ),
  ),
  inRegions(
    'a consumer does not move back when it reads at a server behind the one that woke it',
    {},
    async regions => {
      const { home, homeClient, client } = regions;
      const [transport, homeTransport] = [new GrpcTransport(client), new GrpcTransport(homeClient)];
      transport.waitForConsumers = (...call) => homeTransport.waitForConsumers(...call);
      await home.log.append(createEntries(2), { stream });
      // Another process has handled the entries up to 4, so this one has made no commit.
      beforeFirst(transport, 'listConsumers', async () => {
        delayLinks(regions, 600);
        await home.log.append(createEntries(2), { stream });
        await home.transaction({ success: [{ op: 'moveConsumer', name: 'c', next: 5 }] });
      });
      beforeFirst(transport, 'waitForConsumers', () => home.log.append([{}], { stream }));
      const loadPosition = () => ({ next: 5, history: null });
      const seqs = consume(createSdk(transport, timeoutMs), { loadPosition });
      await until('an entry', () => seqs.length > 0);
      assert.equal(seqs[0], 5);
    },
  ),
  inRegions(
    "a follower that lacks a consumer's move does not report it as changed",
    {},
    async regions => {
      const { home, client } = regions;
      await home.log.append(createEntries(2), { stream });
      await home.log.consume('c', () => undefined, { stream, untilCaughtUp: true });
      delayLinks(regions, 400);
      await home.transaction({ success: [{ op: 'moveConsumer', name: 'c', next: 2 }] });
      const request = {
        consumers: [{ name: 'c', stream, next: 2, from: 3 }],
        waitMs: 0,
        ...readAfter(0),
      };
      const { consumers } = await waitForConsumers(client, request, timeoutMs);
      assert.deepEqual(consumers, [{ from: 3, ready: false, changed: false }]);
    },
  ),
  inRegions(
    'a wait leaves a follower whose data is too old, before any poll shows that',
    {},
    async ({ cluster, near, home, client }) => {
      await home.log.consume('c', () => undefined, { stream, from: 1, untilCaughtUp: true });
      await wait(100);
      for (const { id } of cluster.servers) cluster.cut(id, near.id);
      await home.log.append([{}], { stream });
      await wait(400);
      const request = {
        consumers: [{ name: 'c', stream, next: 1, from: 1 }],
        waitMs: 0,
        ...readAfter(0),
        maxStalenessMs: 300,
      };
      assert.equal((await waitForConsumers(client, request, timeoutMs)).consumers[0]?.ready, true);
    },
  ),
];
