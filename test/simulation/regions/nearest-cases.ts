import assert from 'node:assert/strict';
import { linkKey } from '../../../src/client/link-key.ts';
import { system, wait } from '../../../src/common/platform/system.ts';
import { revisionProbe } from '../../../src/machines/kv/key-range.ts';
import { clientIds } from '../../../src/simulation/core/network.ts';
import type { Case } from '../../fixtures/cases.ts';
import {
  farRoundTripMinMs,
  inRegions,
  type Regions,
  setLagging,
  timeoutMs,
  until,
} from './distant-client.ts';

/** Returns the servers that serve a series of `local` and `bounded` reads. */
async function listServing({ client }: Regions, levels = ['local', 'bounded']): Promise<string[]> {
  const servers = new Set<string>();
  for (let count = 0; count < 24; count += 1) {
    const consistency = levels[count % levels.length] as 'local' | 'bounded';
    const options = { consistency, maxStalenessMs: 5000 };
    servers.add((await client.query('keys.range', revisionProbe, options, timeoutMs)).view.server);
  }
  return [...servers].sort((a, b) => a.localeCompare(b));
}

const untilServedBy = (regions: Regions, id: string): Promise<void> =>
  until(`reads at ${id}`, async () => (await listServing(regions)).join() === id);

export const nearestCases: readonly Case[] = [
  inRegions(
    'stale reads use the nearest server, also once its region is cut off',
    {},
    async regions => {
      const { cluster, near } = regions;
      assert.deepEqual(await listServing(regions), ['n1']);
      for (const far of [cluster.get('n0'), cluster.get('n2')])
        for (const id of [near.id, clientIds[0]]) cluster.cut(id, far.id);
      for (let second = 0; second < 8; second += 1) {
        const startMs = system.now();
        assert.deepEqual(await listServing(regions, ['local']), ['n1']);
        assert.ok(system.now() - startMs < farRoundTripMinMs);
        await wait(1000);
      }
    },
  ),
  inRegions(
    'stale reads are spread over servers that are equally near',
    { near: 'all' },
    async regions => {
      await wait(30_000);
      assert.deepEqual(await listServing(regions), ['n0', 'n1', 'n2']);
    },
  ),
  ...['n5', 'n14'].map(near =>
    inRegions(
      `stale reads find the nearest of many non-voters, ${near}`,
      { nonVoters: 15, near },
      regions => untilServedBy(regions, near),
    ),
  ),
  inRegions('stale reads avoid the nearest server until it has caught up', {}, async regions => {
    const { near, home } = regions;
    near.crash(true);
    await home.kv.put('key', 'value');
    setLagging(regions, true);
    near.start();
    await wait(5000);
    assert.ok(!(await listServing(regions, ['local'])).includes('n1'));
    setLagging(regions, false);
    await untilServedBy(regions, 'n1');
  }),
  inRegions(
    'a tail starts at the nearest server, and returns to it after an outage',
    {},
    async ({ near, sdk, home }) => {
      const tail = sdk.log.tail();
      await tail.ready;
      const measureLagMs = async (): Promise<number> => {
        await wait(500);
        const { first } = await home.log.append([{}]);
        const appendedAtMs = system.now();
        assert.equal((await tail.next()).value.seq, first);
        return system.now() - appendedAtMs;
      };
      await measureLagMs();
      const isNear = async (): Promise<boolean> => (await measureLagMs()) < farRoundTripMinMs / 4;
      assert.ok(await isNear());
      near.crash(true);
      assert.ok(!(await isNear()));
      near.start();
      await until('the return of the tail', isNear);
      tail.close();
    },
  ),
  inRegions(
    'a client keeps the relay through which a slow leader responds',
    { voters: 5, near: 'none' },
    async ({ cluster, client, sdk }) => {
      const { finder, directory } = client[linkKey];
      const { path } = directory.get('n0') ?? assert.fail();
      cluster.cut(clientIds[0], cluster.get('n0').id);
      await sdk.log.append([{}]);
      const { relays } = path;
      assert.equal(relays.length, 1);
      // Its response to each first search comes after that has ended.
      cluster.get('n0').slowness = { stepMs: 30, syncMs: 0, applyMs: 0 };
      for (let count = 0; count < 20; count += 1) {
        await finder.find();
        await wait(300);
      }
      assert.ok(path.relays === relays, 'the path has changed');
    },
  ),
];
