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
    const waitForWork = async (regions: readonly number[]): Promise<void> => {
      const [size, counts] = [store.history.size, [...journal.readCounts]];
      const hasRead = (region: number): boolean =>
        (journal.readCounts[region] ?? 0) >= (counts[region] ?? 0) + 15;
      const isDone = (): boolean => store.history.size >= size + 150 && regions.every(hasRead);
      await until('more operations', isDone, 120_000);
    };
    const faults: [inject: () => Promise<void>, servedRegions: number[]][] = [
      [() => network.cut('ac'), [0, 1, 2]],
      [() => network.cut('ab'), [0, 1, 2]],
      [() => network.setRoundTrips(regionRoundTrips, 0.03), [0, 1, 2]],
      [() => network.cut('ab', 'ac'), [1, 2]],
      [() => network.cut('ac', 'bc'), [0, 1]],
    ];
    try {
      await waitForWork([0, 1, 2]);
      for (const [inject, servedRegions] of faults) {
        await inject();
        await waitForWork(servedRegions);
        await network.setRoundTrips(regionRoundTrips);
        await waitForWork([0, 1, 2]);
      }
    } finally {
      await Promise.all([store.stop(), journal.stop()]);
    }
    t.log(`${store.history.size} key operations, and ${journal.readCounts} reads of the journal`);
    t.like(store.history.getVerdict(20_000_000), { type: 'linearizable' });
    t.true((await cluster.view(cluster.get(2))).term > 1);
  },
});
