import test from 'ava';
import { isMembershipStable } from '../../../src/consensus/state/quorum.ts';
import type { MemberChange } from '../../../src/consensus/state/types.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

test('45 non-voters leave a running cluster and join it again in a few configurations', async t => {
  const cluster = await SimulatedCluster.start({ voters: 5, nonVoters: 45 });
  const nonVoters = cluster.servers.slice(5);
  /** Submits the changes, waits for `isDone` and returns the number of new configurations. */
  const change = async (changes: readonly MemberChange[], isDone: () => boolean) => {
    const getVersion = (): number => cluster.leader.config?.id.version ?? 0;
    const version = getVersion();
    cluster.get(cluster.leader.identity.id).changeMembers(changes);
    t.true(await cluster.run(20_000, isDone));
    return getVersion() - version;
  };

  const removals = nonVoters.map(({ id }) => ({ type: 'remove', id }) as const);
  t.is(await change(removals, () => nonVoters.every(({ hasLeft }) => hasLeft)), 2);

  for (const server of nonVoters) {
    server.wipe();
    server.start();
  }
  const additions = nonVoters.flatMap(({ id }): MemberChange[] => [
    { type: 'put', id, address: `${id}:1` },
    { type: 'setVoter', id, isVoter: false },
  ]);
  const haveJoined = (): boolean =>
    nonVoters.every(({ hasJoined }) => hasJoined) && cluster.isConverged;
  t.is(await change(additions, haveJoined), 2);
  const { config, term } = cluster.leader;
  t.true(config !== undefined && isMembershipStable(config));
  t.is<number, number>(term, 1);
});
