import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import { createEvent, createEvents, RegionalCluster } from '../../regions/cluster.ts';
import { testAcrossSites } from '../../regions/declare-tests.ts';
import { callJson } from '../../regions/http.ts';
import { regionRoundTrips } from '../../regions/network.ts';

const compacting = { limits: { snapshotIntervalBytes: 4 * mebibyte } };
const slowLink = { roundTripMs: 100, mbitPerSecond: 5 };
/** Compression leaves three quarters of these 200 kB. */
const createNoise = () => createEvents(50, () => ({ noise: randomBytes(3000).toString('base64') }));

/** Adds a server behind the slow link, and returns the copies of the journal that it was sent. */
async function joinSlowly(t: ExecutionContext, settings: object, isInterrupted = false) {
  const cluster = await RegionalCluster.start(t, { sites: 'aaa', roundTrips: {}, settings });
  const { network } = cluster;
  const journalBytes = await cluster.fill(100, createNoise);
  await network.setLink('ab', slowLink);
  const sentBytes = await network.countBytes(async () => {
    const joiner = await cluster.add('B');
    if (isInterrupted) {
      for (let bytes = 0; bytes < 0.4 * journalBytes;)
        bytes += await network.countBytes(() => sleep(200));
      await network.cut('ab');
      const readLog = (): string => readFileSync(join(network.folder, 'n3.log'), 'utf8');
      await until('the download to break', () => readLog().includes('could not fetch a snapshot'));
      await network.setLink('ab', slowLink);
    }
    await cluster.waitForJournal(joiner);
  });
  t.log(`${(sentBytes / journalBytes).toFixed(2)} copies`);
  return sentBytes / journalBytes;
}

await testAcrossSites(import.meta.url, {
  async 'a download over 5 Mbit/s continues after a cut where it broke'(t) {
    t.true((await joinSlowly(t, compacting, true)) < 1.1);
  },

  async 'a server catches up from the log over 5 Mbit/s with one copy of it'(t) {
    t.true((await joinSlowly(t, {})) < 1.1);
  },

  async 'large and small writes succeed through a gateway that is 140 ms from the leader'(t) {
    const cluster = await RegionalCluster.start(t, { sites: 'abc', roundTrips: regionRoundTrips });
    const { send } = cluster.get(2);
    const batches = [createEvents(10_000), createEvents(10_000), [createEvent()]];
    const replies = batches.map(batch =>
      callJson<{ count: number }>(send, 'POST', '/put_all', batch),
    );
    t.deepEqual(
      (await Promise.all(replies)).map(({ count }) => count),
      [10_000, 10_000, 1],
    );
  },

  async 'a write of 8 MB crosses a link of 20 Mbit/s once'(t) {
    const cluster = await RegionalCluster.start(t, { sites: 'aaaBB', roundTrips: { ab: 1 } });
    const { network } = cluster;
    await network.setLink('ab', { roundTripMs: 200, mbitPerSecond: 20 });
    const events = createEvents(40_000);
    const retries: unknown[] = [];
    const endpoints = [cluster.get(4).url, cluster.get(3).url];
    const client = createClient({
      endpoints,
      timeoutMs: 60_000,
      onRetry: error => retries.push(error),
    });
    t.teardown(() => client.close());
    const writes = [
      () => callJson(cluster.get(4).send, 'POST', '/put_all', events),
      () => client.log.append(events),
    ];
    for (const write of writes) {
      const before = await network.countOutgoingBytes('b');
      await write();
      await cluster.waitForJournal(cluster.get(4));
      const copies =
        ((await network.countOutgoingBytes('b')) - before) / JSON.stringify(events).length;
      t.log(`${copies.toFixed(2)} copies`);
      t.true(copies < 1.5);
    }
    t.deepEqual(retries, []);
  },

  async 'a joining server downloads the journal from its own region'(t) {
    const layout = { sites: 'aabbc', roundTrips: regionRoundTrips, settings: compacting };
    const cluster = await RegionalCluster.start(t, layout);
    const journalBytes = await cluster.fill(100, createNoise);
    await cluster.waitForJournal(cluster.get(4));
    const idle = await cluster.measureIdle();
    const join = async (): Promise<void> => cluster.waitForJournal(await cluster.add('C'));
    t.true((await cluster.network.countBytes(join, idle)) < 0.25 * journalBytes);
  },
});
