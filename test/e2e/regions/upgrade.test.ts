import { setTimeout as sleep } from 'node:timers/promises';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { previousLevelRelease } from '../../compatibility/upgrades/upgraded-releases.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { until } from '../../fixtures/until.ts';
import { createEvents, RegionalCluster } from '../../regions/cluster.ts';
import { testAcrossSites } from '../../regions/declare-tests.ts';
import { regionRoundTrips } from '../../regions/network.ts';

await testAcrossSites(
  import.meta.url,
  {
    async 'a rolling upgrade across three regions fails no call'(t) {
      const { main } = buildRelease(previousLevelRelease);
      const cluster = await RegionalCluster.start(t, {
        sites: 'aabbc',
        roundTrips: regionRoundTrips,
        main,
      });
      const rounds = new Map([...'abc'].map(site => [site, 0]));
      const failures: unknown[] = [];
      let isStopped = false;
      const work = async (site: string): Promise<void> => {
        const isLocal = (server: { site: string }): number => Number(server.site === site);
        const endpoints = cluster.servers
          .toSorted((a, b) => isLocal(b) - isLocal(a))
          .map(({ url }) => url);
        const client = createClient({ endpoints });
        for (let round = 1; !isStopped; round += 1) {
          const { first, last } = await client.log.append(createEvents(300), { stream: site });
          const seqs: number[] = [];
          for await (const { seq } of client.log.scan({ stream: site, from: first }))
            seqs.push(seq);
          t.deepEqual([seqs.length, seqs.at(-1)], [300, last]);
          await client.kv.put(site, String(round));
          t.is((await client.kv.get(site))?.value, String(round));
          await client.kv.get(site, { consistency: 'local' });
          rounds.set(site, round);
          await sleep(200);
        }
        await client.close();
      };
      const loops = [...rounds.keys()].map(site => work(site).catch(error => failures.push(error)));
      const waitForWork = async (): Promise<void> => {
        const before = new Map(rounds);
        const hasWorked = ([site, round]: [string, number]) => round >= (before.get(site) ?? 0) + 3;
        await until(
          'more calls',
          () => failures.length > 0 || [...rounds].every(hasWorked),
          60_000,
        );
      };
      // The leader is upgraded in the middle, so that each release leads servers of the other.
      for (const index of [4, 2, 0, 3, 1]) {
        await waitForWork();
        await cluster.get(index).stop('SIGTERM');
        cluster.get(index).start();
        await cluster.waitUntilHealthy();
      }
      await until(
        'the new level',
        async () => (await cluster.view()).members[0]?.command_level === supportedFeatureLevel,
      );
      await waitForWork();
      isStopped = true;
      await Promise.all(loops);
      t.deepEqual(failures, []);
    },
  },
  missingRelease(previousLevelRelease),
);
