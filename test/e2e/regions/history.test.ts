import { randomInt } from 'node:crypto';
import { StoreClients } from '../../fixtures/store-clients.ts';
import { until } from '../../fixtures/until.ts';
import { peerPort, RegionalCluster } from '../../regions/cluster.ts';
import { testAcrossSites } from '../../regions/declare-tests.ts';
import { JournalClients } from '../../regions/journal-clients.ts';
import { regionRoundTrips } from '../../regions/network.ts';

await testAcrossSites(import.meta.url, {
  async 'reads and writes from three regions stay linearizable over TLS while links fail'(t) {
    const layout = { sites: 'aabbc', roundTrips: regionRoundTrips, isSecure: true };
    const cluster = await RegionalCluster.start(t, layout);
    const { network, servers, access } = cluster;
    const journal = new JournalClients([0, 2, 4].map(index => cluster.get(index).send));
    const store = new StoreClients(
      {
        ...{ url: cluster.get(4).url, ids: servers.map(({ id }) => id), isRunning: true },
        addressOf: id => ({ id, host: cluster.get(Number(id.slice(1))).address, port: peerPort }),
        send: (...request) => cluster.get(randomInt(servers.length)).send(...request),
      },
      12,
      { ...access, path: cluster.configurationPath },
    );
    /** Waits for more key operations, and for more reads of the journal in these regions. */
    const waitForWork = async (phase: string, regions = [0, 1, 2]): Promise<void> => {
      const [size, counts] = [store.history.size, [...journal.readCounts]];
      const hasRead = (region: number): boolean =>
        (journal.readCounts[region] ?? 0) >= (counts[region] ?? 0) + 15;
      const isDone = (): boolean => store.history.size >= size + 150 && regions.every(hasRead);
      await until(`operations ${phase}`, isDone, 120_000).finally(() =>
        t.log(
          `${phase}: ${store.history.size} key operations, ${journal.readCounts} reads of the journal`,
        ),
      );
    };
    const faults: [name: string, inject: () => Promise<void>, servedRegions?: number[]][] = [
      ['a cut between a and c', () => network.cut('ac')],
      ['a cut between a and b', () => network.cut('ab')],
      ['a loss of 3 % of all packets', () => network.setRoundTrips(regionRoundTrips, 0.03)],
      ["the loss of the leader's region", () => network.cut('ab', 'ac'), [1, 2]],
      ['the loss of c', () => network.cut('ac', 'bc'), [0, 1]],
    ];
    try {
      await waitForWork('at the start');
      for (const [name, inject, servedRegions] of faults) {
        await inject();
        await waitForWork(`during ${name}`, servedRegions);
        await network.setRoundTrips(regionRoundTrips);
        await waitForWork(`after ${name}`);
      }
    } finally {
      await Promise.all([store.stop(), journal.stop()]);
    }
    const verdict = store.history.getVerdict(20_000_000);
    t.is(verdict.type, 'linearizable', JSON.stringify(verdict));
    t.true((await cluster.view(cluster.get(2))).term > 1);
  },
});
