import test from 'ava';
import { createParent, extractReleasedChart } from '../../chart/folders.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { missingRelease } from '../../fixtures/release-build.ts';
import { ControlPlane } from './control-plane.ts';
import { rerunIsolated, run } from './support.ts';

if (isIsolated) {
  const server = new ControlPlane();
  test.before(() => server.open());
  test.after.always(() => server.close());

  /** Returns the UID of each StatefulSet of the release, by name. */
  const upgrade = async (release: string, parent: string): Promise<Record<string, string>> => {
    await run('helm', 'upgrade', '--install', release, parent);
    const selector = `--selector=app.kubernetes.io/instance=${release}`;
    const { items } = JSON.parse(await server.kubectl('get', 'statefulsets', selector, '-ojson'));
    const sets: { metadata: { name: string; uid: string } }[] = items;
    return Object.fromEntries(sets.map(({ metadata }) => [metadata.name, metadata.uid]));
  };

  test.serial("0.9.0's StatefulSet under an alias stays, also beside a later alias", async t => {
    const [orders, queue] = [{ alias: 'orders-api' }, { alias: 'queue' }];
    const before = await upgrade('shop', createParent(t, [orders], extractReleasedChart(t)));
    t.deepEqual(Object.keys(before), ['shop-gossip-raft']);
    t.deepEqual(await upgrade('shop', createParent(t, [orders])), before);
    const after = await upgrade('shop', createParent(t, [orders, queue]));
    t.deepEqual(Object.keys(after), ['shop-gossip-raft', 'shop-queue']);
    t.like(after, before);
  });

  test.serial('a new alias does not take the StatefulSet of the chart without one', async t => {
    const before = await upgrade('mall', createParent(t, [{}]));
    const after = await upgrade('mall', createParent(t, [{}, { alias: 'queue' }]));
    t.deepEqual(Object.keys(after), ['mall-gossip-raft', 'mall-queue']);
    t.like(after, before);
  });

  test.serial('an upgrade with replicas: null keeps the size', async t => {
    const chart = 'scripts/helm/gossip-raft';
    await run('helm', 'install', 'store', chart, '--set=replicas=5');
    await run('helm', 'upgrade', 'store', chart, '--set=replicas=null');
    const size = '-ojsonpath={.spec.replicas}';
    t.is(await server.kubectl('get', 'statefulset/store-gossip-raft', size), '5');
  });
} else {
  await rerunIsolated(
    'helm upgrade keeps the StatefulSet of each alias, and its size',
    'chart-upgrades.test.ts',
    ['kube-apiserver', 'kube-controller-manager', 'kubectl', 'helm'],
    missingEtcd() ?? missingRelease('0.9.0'),
  );
}
