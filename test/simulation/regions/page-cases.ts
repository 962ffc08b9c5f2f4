import assert from 'node:assert/strict';
import { linkKey } from '../../../src/client/link-key.ts';
import { system, wait } from '../../../src/common/platform/system.ts';
import { readCheckedPage } from '../../../src/simulation/clients/pages.ts';
import type { Case } from '../../fixtures/cases.ts';
import {
  advanceClocks,
  alignClocks,
  countReads,
  createEntries,
  inRegions,
  keepAllOn,
  makeLeader,
  type Regions,
  setLagging,
  timeoutMs,
  until,
} from './distant-client.ts';

const all = { from: 1, limit: 100, allowTruncated: true };

const readAll = ({ client, cluster }: Regions) => readCheckedPage(client, all, cluster.env);

/** Entries 1 to 20 have expired on the servers with a limit, and 21 to 40 have not. */
async function expireHalf(regions: Regions): Promise<void> {
  await alignClocks(regions);
  await regions.home.log.append(createEntries(20), { stream: 's' });
  await advanceClocks(regions, 0.7);
  await regions.home.log.append(createEntries(20), { stream: 's' });
  await advanceClocks(regions, 0.7);
}

export const pageCases: readonly Case[] = [
  inRegions(
    'the nearest server supplies a large page, and the leader a small one',
    {},
    async ({ client, home }) => {
      await home.log.append(createEntries(30));
      for (const [limit, isDescending, server] of [
        [20, false, 'n1'],
        [20, true, 'n1'],
        [5, false, 'n0'],
      ] as const) {
        const range = {
          from: isDescending ? 30 : 1,
          limit,
          isDescending,
          consistency: 'quorum',
        } as const;
        const page = await client.readEntries(range, timeoutMs);
        assert.deepEqual(
          [page.server, page.entries.length, page.consistency],
          [server, limit, 'quorum'],
        );
      }
    },
  ),
  inRegions(
    'a page takes one query if all servers are equally near',
    { near: 'all' },
    async ({ client, cluster, home }) => {
      await home.log.append(createEntries(30));
      await wait(30_000);
      const before = cluster.servers.map(countReads);
      await client.readEntries(all, timeoutMs);
      assert.deepEqual(
        cluster.servers.map((server, at) => countReads(server) - (before[at] ?? 0)),
        [1, 0, 0],
      );
    },
  ),
  inRegions(
    'a follower that lacks a trim supplies no page, and delays only one',
    {},
    async regions => {
      const { home, near } = regions;
      await home.log.append(createEntries(30), { stream: 's' });
      setLagging(regions, true);
      await home.log.trim({ stream: 's', before: 11 });
      for (const limitMs of [600, 200]) {
        const startMs = system.now();
        const { server, entries } = await readAll(regions);
        assert.deepEqual([server, entries[0]?.seq], ['n0', 11]);
        assert.ok(system.now() - startMs < limitMs);
      }
      setLagging(regions, false);
      await until(
        'a page from the follower',
        async () => (await readAll(regions)).server === near.id,
      );
    },
  ),
  inRegions(
    "a follower that lacks a new leader's appends supplies no page",
    { voters: 5 },
    async regions => {
      const { home, cluster } = regions;
      await home.log.append(createEntries(30));
      await wait(100);
      setLagging(regions, true);
      await makeLeader(cluster, 'n2');
      await home.log.append(createEntries(1));
      assert.equal((await readAll(regions)).lastSeq, 31);
    },
  ),
  inRegions(
    'a page has the bounds of its own state, despite appends and trims between the two steps',
    {},
    async regions => {
      const { log } = regions.home;
      await log.append(createEntries(5), { stream: 'kept' });
      const writing = (async () => {
        for (let count = 0; count < 40; count += 1) {
          const { first } = await log.append(createEntries(1), { stream: 's' });
          await log.trim({ stream: 's', before: first });
          await wait(30);
        }
      })();
      for (let count = 0; count < 5; count += 1)
        assert.equal((await readAll(regions)).server, 'n1');
      await writing;
    },
  ),
  inRegions(
    'the leader supplies a page if the nearest server has stopped responding',
    {},
    async regions => {
      await regions.home.log.append(createEntries(30));
      regions.near.pause();
      assert.equal((await readAll(regions)).server, 'n0');
    },
  ),
  inRegions('the index of one cluster does not vouch for a page of another', {}, async regions => {
    await regions.home.log.append(createEntries(30));
    const [{ calls }, readCount] = [regions.client[linkKey], countReads(regions.near)];
    const get = (): string => (countReads(regions.near) === readCount ? 'old' : 'restored');
    Object.defineProperty(calls, 'clusterId', { get });
    assert.equal((await readAll(regions)).server, 'n0');
  }),
  ...(['n0', 'n1'] as const).map(keeper =>
    inRegions(
      `pages follow the leader's retention if only ${keeper} keeps expired entries`,
      keepAllOn(keeper),
      async regions => {
        await expireHalf(regions);
        const [firstSeq, isTruncated] = keeper === 'n0' ? [1, false] : [21, true];
        const read = (range: object) => regions.client.readEntries({ ...all, ...range }, timeoutMs);
        assert.equal((await read({})).entries[0]?.seq, firstSeq);
        assert.equal((await read({ from: 40, isDescending: true })).entries.at(-1)?.seq, firstSeq);
        assert.equal((await read({ from: 21, stream: 's' })).isTruncated, isTruncated);
        assert.equal((await read({ from: 21 })).isTruncated, isTruncated);
        await regions.home.log.append(createEntries(20));
        assert.equal((await read({ from: 41 })).server, 'n1');
      },
    ),
  ),
  inRegions(
    'a bounded page comes from the leader if the follower has dropped its start',
    keepAllOn('n0'),
    async regions => {
      await expireHalf(regions);
      const bounded = { limit: 100, consistency: 'bounded', maxStalenessMs: 2000 } as const;
      for (const [from, server] of [
        [1, 'n0'],
        [21, 'n1'],
      ] as const) {
        // The follower rejects a read with a gap, unless the reader accepts one.
        for (const allowTruncated of [false, true]) {
          const range = { from, allowTruncated, ...bounded };
          const page = await regions.client.readEntries(range, timeoutMs);
          assert.deepEqual([page.server, page.entries[0]?.seq], [server, from]);
        }
      }
    },
  ),
];
