import type { Cluster } from '../../../src/console/model/cluster-types.ts';
import { until } from '../../fixtures/until.ts';
import { consoleSuite } from './console-suite.ts';
import type { ConsoleTab } from './console-tab.ts';
import { expandCluster } from './large-cluster.ts';

const { consoleTest, api, getRunning } = consoleSuite(3);

const card = (tab: ConsoleTab, id: string) =>
  tab.page.getByRole('list', { name: 'Replication tree' }).getByRole('listitem', { name: id });

const waitForHealth = (tab: ConsoleTab, name: string) =>
  tab.panel('Health').getByRole('heading', { name }).waitFor();

const getLeader = async () => (await api<{ leader: string | null }>('GET /v1/cluster')).leader;

async function getRoles(tab: ConsoleTab) {
  await waitForHealth(tab, 'Healthy');
  const leader = await until('a leader', async () => (await getLeader()) ?? undefined);
  const [first = '', second = ''] = ['n0', 'n1', 'n2'].filter(id => id !== leader);
  return { leader, first, second };
}

const sortIds = (...ids: string[]): string[] => ids.sort((a, b) => a.localeCompare(b));
const nameLink = (...ids: string[]): string => `the link between ${sortIds(...ids).join(' and ')}`;

consoleTest(
  'the cluster page shows the tree, gossip ages, throughput and latency',
  async (tab, t) => {
    const { leader, first } = await getRoles(tab);
    await tab.see('Accepts and commits', card(tab, leader));
    await tab.see(/Pulls from n\d/, card(tab, first));
    await tab
      .panel('Gossip')
      .getByRole('cell', { name: /\d+ ms direct/ })
      .nth(5)
      .waitFor();
    await tab.see(new RegExp(`${leader} won term \\d+`), tab.panel('Leaders'));
    await tab.button('Test writes').click();
    await tab.see(/Writes [1-9]/, tab.panel('Throughput'));
    await tab.see(/Commit p99 [\d.]+ m?s/, tab.panel('Latency'));
    await tab.see(/Sync p99 [\d.]+ m?s/, tab.panel('Latency'));
    await tab.review('cluster');
    await tab.button('Test writes').click();
    t.regex(await tab.page.title(), /^Cluster · /);
  },
);

consoleTest(
  'with 50 servers, the page summarizes gossip and marks only used links as down',
  async (tab, t) => {
    await getRoles(tab);
    const status = await until('a leader', async () => {
      const cluster = await api<Cluster>('GET /v1/cluster?details=true');
      return cluster.leader !== null && cluster;
    });
    await tab.page.route(/v1\/cluster\?/, route => route.fulfill({ json: expandCluster(status) }));
    await tab.see('non-voter', card(tab, 'n48'));
    await tab.see('link down: n8', tab.row('Gossip ages', /^n7/));
    await tab.see('stale: n49', tab.row('Gossip ages', /^n0/));
    t.is(await tab.page.getByRole('img', { name: /is down$/ }).count(), 1);
    await tab.review('large-cluster');
  },
);

consoleTest('a follower pulls from a peer while its link to the leader is cut', async (tab, t) => {
  const { leader, first, second } = await getRoles(tab);
  await tab.button('Test writes').click();
  await tab.button(`Cut ${nameLink(leader, first)}`).click();
  await tab.see(`Pulls from ${second}: its link to the leader is down`, card(tab, first));
  await tab.row('Gossip ages', `at ${first}`).getByText('relayed').waitFor();
  await api('PUT /v1/kv/detour', '1');
  await until('the write to reach the follower', async () => {
    const { count } = await api(`GET /v1/kv?prefix=detour&consistency=local&server=${first}`);
    return count === 1;
  });
  await tab.review('cluster-cut');
  await tab.button('Test writes').click();

  // The link stays cut when one of its ends restarts.
  const pid = getRunning().cluster.serverPid(first);
  await tab.button(`Restart ${first}`).click();
  await getRunning().cluster.waitForRestart(first, pid);
  await getRunning().cluster.waitForOutput(new RegExp(`${first} {2}listens on`), 2);
  await tab.see(`Pulls from ${second}: its link to the leader is down`, card(tab, first));
  await tab.button(`Heal ${nameLink(leader, first)}`).click();
  await tab.see(`Pulls from ${leader}, the leader`, card(tab, first));
  t.is(await getLeader(), leader);
});

consoleTest(
  'killing the leader elects another, and the health panel gives a remedy',
  async (tab, t) => {
    const { leader, first, second } = await getRoles(tab);
    const pid = getRunning().cluster.serverPid(leader);
    await tab.button(`Kill ${leader}`).click();
    await tab.see('stopped', card(tab, leader));
    await waitForHealth(tab, 'Degraded');
    t.throws(() => process.kill(pid, 0), { code: 'ESRCH' });
    const successor = `${await getLeader()}`;
    t.true([first, second].includes(successor));
    await tab.see('Accepts and commits', card(tab, successor));
    await tab.see(new RegExp(`${successor} won term`), tab.panel('Leaders'));
    await tab.see(new RegExp(`Start ${leader}`), tab.panel('Health'));
    await tab.row('Gossip ages', `at ${successor}`).getByText('stale').waitFor();
    await tab.review('cluster-killed');

    await tab.button(`Pause ${first}`).click();
    await waitForHealth(tab, 'Unavailable');
    t.true(await tab.button(`Kill ${second}`).isDisabled());
    await t.throwsAsync(api(`POST /v1/dev/faults/servers/${second}/kill`), {
      message: /lastServer/,
    });
    await tab.review('cluster-unavailable');
    await tab.button(`Resume ${first}`).click();
    await waitForHealth(tab, 'Degraded');
    await tab.button(`Cut ${sortIds(leader, first).join('–')}`).click();
    await tab.button(`Heal ${sortIds(leader, first).join('–')}`).waitFor();
    await tab.button('Heal all').click();
    await waitForHealth(tab, 'Healthy');
    t.like(await api('GET /v1/dev/faults'), { cuts: [] });
  },
);

consoleTest('leadership can be transferred with the keyboard alone', async (tab, t) => {
  const { first } = await getRoles(tab);
  const { keyboard } = tab.page;
  const getFocusedName = () =>
    tab.page.evaluate('document.activeElement.ariaLabel ?? document.activeElement.textContent');
  await keyboard.press('Tab');
  t.is(await getFocusedName(), 'Skip to content');
  await keyboard.press('Enter');
  await until('the button to have the focus', async () => {
    await keyboard.press('Tab');
    return (await getFocusedName()) === `Make leader ${first}`;
  });
  await keyboard.press('Enter');
  await tab.dialog.waitFor();
  await keyboard.press('Escape');
  await tab.dialog.waitFor({ state: 'detached' });
  t.is(await getFocusedName(), `Make leader ${first}`);
  await keyboard.press('Enter');
  await tab.dialog.waitFor();
  for (const key of ['Tab', 'Enter']) await keyboard.press(key);
  await tab.see('Accepts and commits', card(tab, first));
});

consoleTest('a transfer that is repeated after a lost response reports success', async (tab, t) => {
  tab.expectFailedRequests(/(ERR_FAILED|409).*leader\/transfer/);
  const { first } = await getRoles(tab);
  await tab.loseNextResponse(/leader\/transfer/);
  await tab.button(`Make leader ${first}`).click();
  await tab.submit('Make leader');
  await tab.see('may have taken effect', tab.dialog);
  await tab.submit('Make leader');
  await tab.dialog.waitFor({ state: 'detached' });
  await tab.see(`${first} is the leader.`);
  t.is(await getLeader(), first);
});

consoleTest(
  'a dialog that opens before the last one has reported its closing stays open',
  async (tab, t) => {
    const { first } = await getRoles(tab);
    await tab.button(`Make leader ${first}`).click();
    await tab.dialog.waitFor();
    await tab.page.evaluate(`new Promise(resolve => {
    const dialog = document.querySelector('dialog');
    dialog.addEventListener('close', () => setTimeout(resolve));
    dialog.close();
    document.querySelector('[aria-label="Make leader ${first}"]').click();
  })`);
    t.true(await tab.dialog.isVisible());
  },
);

consoleTest(
  'the chosen theme survives a reload, and an unknown page links back',
  async (tab, t) => {
    const getBackground = () =>
      tab.page.evaluate('getComputedStyle(document.body).backgroundColor');
    const light = await getBackground();
    await tab.button(/Switch to light/).click();
    await tab.button(/Switch to dark/).click();
    await tab.page.goto(`${getRunning().url}/#/nowhere`);
    await tab.follow('Show the cluster');
    await waitForHealth(tab, 'Healthy');
    t.not(await getBackground(), light);
  },
);

consoleTest('the console reports a lost gateway, and dev stops a paused server', async (tab, t) => {
  const { first } = await getRoles(tab);
  const { cluster } = getRunning();
  tab.expectFailedRequests(/ERR_(INTERNET_DISCONNECTED|CONNECTION|EMPTY_RESPONSE)/);
  const banner = tab.page.getByRole('alert').filter({ hasText: 'Disconnected' });
  await tab.page.context().setOffline(true);
  await banner.waitFor();
  await tab.review('disconnected');
  await tab.page.context().setOffline(false);
  await banner.waitFor({ state: 'detached' });
  await tab.button(`Pause ${first}`).click();
  await tab.see('paused', card(tab, first));
  t.is(await cluster.stop('SIGINT'), 0);
  t.regex(cluster.output, new RegExp(`${first} {2}stopped`));
  await banner.waitFor();
});
