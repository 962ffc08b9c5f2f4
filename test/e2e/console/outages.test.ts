import { TcpProxy } from '../../fixtures/tcp-proxy.ts';
import { until } from '../../fixtures/until.ts';
import { consoleSuite } from './console-suite.ts';
import { ConsoleTab } from './console-tab.ts';

const { consoleTest, api, getRunning } = consoleSuite(3);

const getLeader = () =>
  until(
    'a leader',
    async () => (await api<{ leader: string | null }>('GET /v1/cluster')).leader ?? undefined,
  );
const kill = (server: string) => api(`POST /v1/dev/faults/servers/${server}/kill`);

consoleTest('a feed notices a dead connection, and misses no entry', async (firstTab, t) => {
  await firstTab.page.close();
  const { browser, url } = getRunning();
  const proxy = await TcpProxy.start(Number(new URL(url).port));
  t.teardown(() => proxy.close());
  await api('POST /put_all', [{ sent: 'before' }]);
  const tab = await ConsoleTab.open(browser, `http://127.0.0.1:${proxy.port}/#/journal`);
  t.teardown(() => tab.page.close());
  await tab.see('"before"');
  proxy.partition();
  await api('POST /put_all', [{ sent: 'meanwhile' }]);
  await tab.see('connecting', tab.panel('Latest entries'));
  proxy.heal();
  await tab.see('"meanwhile"');
  t.is(await tab.panel('Latest entries').getByRole('listitem').count(), 2);
});

consoleTest('a job whose response was lost is added once after a failover', async (tab, t) => {
  tab.expectFailedRequests(/ERR_FAILED|50[34]/);
  await api('PATCH /v1/queues/mail', { paused: true });
  await tab.visit('/queues?queue=mail');
  await tab.loseNextResponse(/v1\/jobs$/);
  await tab.button('Add job').click();
  await tab.submit('Add');
  await tab.see('may have taken effect', tab.dialog);
  const leader = await getLeader();
  await kill(leader);
  await until('a new leader', async () => (await getLeader()) !== leader);
  await tab.submit('Add');
  await tab.see('The earlier attempt had succeeded');
  t.like(await api('GET /v1/queues/mail'), { jobs: { ready: 1 } });
});

consoleTest('without a majority, nothing looks live and the page stays steady', async (tab, t) => {
  tab.expectFailedRequests(/50[34]/);
  await tab.visit('/queues?queue=mail');
  await tab.row('Jobs', /./).waitFor();
  await kill(await getLeader());
  await tab.see('This is out of date');
  await tab.review('out-of-date');

  await tab.visit('/cluster');
  await tab.page.reload();
  await tab.button('Test writes').click();
  await tab.panel('Health').getByRole('heading', { name: 'Unavailable' }).waitFor();
  const getHeight = async () =>
    (await tab.panel('Health').getByRole('group').boundingBox())?.height;
  const height = await getHeight();
  await tab.see(/Start n\d/, tab.panel('Health'));
  t.is(await getHeight(), height);
  for (const term of await tab.panel('Leaders').getByTitle(/^Term/).all())
    t.true(((await term.boundingBox())?.width ?? 0) <= 2, 'only the election is drawn');
  await tab.review('no-majority');
});
