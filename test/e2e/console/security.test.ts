import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../fixtures/until.ts';
import { consoleSuite } from './console-suite.ts';
import type { ConsoleTab } from './console-tab.ts';
import { machineFile } from './machine-files.ts';

const { consoleTest, getRunning } = consoleSuite(2, '--secure', '--machine', machineFile);

const readAdminToken = (): string =>
  readFileSync(join(getRunning().cluster.folder, 'secure/admin.token'), 'utf8');

/** Sends a request from outside the page. */
function send({ page }: ConsoleTab, token: string, request: string, data?: object) {
  const [method = '', path = ''] = request.split(' ');
  const headers = { authorization: `Bearer ${token.trim()}` };
  return page.request.fetch(new URL(path, getRunning().url).href, { method, headers, data });
}

async function createToken(tab: ConsoleTab, name: string, grants: readonly string[]) {
  await send(tab, readAdminToken(), `PUT /v1/auth/roles/${name}`, { grants });
  await send(tab, readAdminToken(), 'POST /v1/auth/users', { name, roles: [name] });
  const response = await send(tab, readAdminToken(), 'POST /v1/auth/tokens', { user: name });
  return (await response.json()) as { readonly id: string; readonly token: string };
}

consoleTest(
  'the console asks for a token, rejects a wrong one and forgets it on sign-out',
  async (tab, t) => {
    tab.expectFailedRequests(/401.*whoami/);
    await tab.page.getByLabel('Token').and(tab.page.locator(':focus')).waitFor();
    await tab.lookUp('Token', 'tökén');
    await tab.see('This is not a token');
    await tab.lookUp('Token', 'wrong');
    await tab.page.getByRole('alert').filter({ hasNotText: 'ASCII' }).waitFor();
    await tab.review('sign-in');
    await tab.lookUp('Token', ` ${readAdminToken()}`);
    await tab.see('Accepts and commits');
    await tab.page.reload();
    await tab.see('Accepts and commits');
    t.true(await tab.button('Restart n0').isEnabled());
    await tab.button('Sign out').click();
    await tab.see('Sign in to Gossip-Raft');
    t.is(await tab.page.evaluate('sessionStorage.length + localStorage.length'), 0);
  },
);

consoleTest(
  'a restricted token gets only its keys and queues, without one refused request',
  async (tab, t) => {
    const grants = [
      'keys:read:shop/',
      'keys:write:shop/cart/',
      'queues:read:mail',
      'queues:submit:mail',
      'locks:read:shop',
    ];
    const { id, token } = await createToken(tab, 'shop', grants);
    const admin = (request: string, body?: object) => send(tab, readAdminToken(), request, body);
    for (const key of ['shop/price', 'secret']) await admin(`PUT /v1/kv/${key}`, { key });
    await admin('POST /v1/jobs', { id: 'hello', queue: 'mail', payload: 1 });
    await tab.lookUp('Token', token);
    // The console opens on the first page that the token may see.
    await tab.follow('shop/price');
    await tab.page.getByLabel('Current value').waitFor();
    t.true(await tab.button('Edit').isDisabled());
    t.true(await tab.button('Delete').isDisabled());
    t.is(await tab.row('Keys', 'secret').count(), 0);
    await tab.see('live', tab.panel('Changes'));
    await tab.review('restricted');
    await tab.confirm('New key', 'Create', { Key: 'shop/cart/1', Value: 'apples' });
    await tab.see('apples', tab.panel('Changes'));
    const messages = {
      Leases: 'It needs the grant keys:read',
      Locks: 'Open a lock by name',
      Tokens: 'It needs the grant cluster:admin',
      Cluster: 'It needs the grant cluster:monitor',
      Data: 'shop/price',
      Machines: 'It needs the grant machines:read',
      Journal: 'It needs the grant journal:read',
      Streams: 'It needs the grant journal:read',
      Consumers: 'It needs the grant locks:read',
      Services: 'It needs the grant services:read',
      Queues: 'Your token can read',
      Schedules: 'No schedules',
      Workers: 'It needs the grant queues:read',
    };
    for (const [link, message] of Object.entries(messages)) {
      await tab.follow(link);
      await tab.see(message);
    }
    await tab.follow('Jobs');
    await tab.row('Queues', 'mail').getByRole('link').click();
    t.true(await tab.button('Cancel job hello').isDisabled());
    t.deepEqual(tab.problems, []);

    tab.expectFailedRequests(/401/);
    await admin(`DELETE /v1/auth/tokens/${id}`);
    await tab.see('Sign in to Gossip-Raft');
  },
);

consoleTest(
  'a token with a machine prefix opens a machine by name and queries it',
  async (tab, t) => {
    const { token } = await createToken(tab, 'teller', ['machines:write:ba']);
    await tab.lookUp('Token', token);
    await tab.lookUp('Machine name', 'bank');
    await tab.lookUp('Query', 'balances');
    t.is(await tab.page.getByRole('group', { name: 'Result' }).textContent(), '{}');
    await tab.review('machine-by-name');
    await tab.lookUp('Machine name', 'tally');
    t.true(await tab.button('Run query', tab.panel('tally')).isDisabled());
  },
);

consoleTest(
  'the next user sees no dialog, message or address of a revoked token',
  async (tab, t) => {
    const first = await createToken(tab, 'owner', ['keys:read', 'keys:write']);
    const second = await createToken(tab, 'guest', ['keys:read:shop/']);
    const admin = (request: string, body?: object) => send(tab, readAdminToken(), request, body);
    await admin('PUT /v1/kv/vault', { pin: 'hunter2' });
    tab.expectFailedRequests(/401|ERR_FAILED/);
    await tab.lookUp('Token', first.token);
    await tab.follow('vault');
    // A failure that arrives after its dialog has closed stays on the screen.
    const failure = Promise.withResolvers<void>();
    await tab.page.route(/v1\/txn/, route => failure.promise.then(() => route.abort()), {
      times: 1,
    });
    await tab.button('Edit').click();
    await tab.submit('Save');
    await tab.page.keyboard.press('Escape');
    failure.resolve();
    await tab.button('Dismiss').waitFor();
    await tab.button('Edit').click();
    await admin(`DELETE /v1/auth/tokens/${first.id}`);
    await tab.lookUp('Token', second.token);
    await tab.see('Your token can read');
    t.is(await tab.dialog.count(), 0);
    t.is(await tab.button('Dismiss').count(), 0);
    t.notRegex(tab.page.url() + (await tab.page.content()), /vault|hunter2/);
  },
);

consoleTest(
  'the charts continue when a token is confirmed after the console has opened',
  async (tab, t) => {
    tab.expectFailedRequests(/503/);
    const json = { code: 'noLeader', detail: 'there is no leader' };
    await tab.page.route(/whoami/, route => route.fulfill({ status: 503, json }));
    await tab.lookUp('Token', readAdminToken());
    const chart = await tab.panel('Throughput').locator('canvas').elementHandle();
    await tab.page.unroute(/whoami/);
    await tab.page.getByTitle('Roles: admin').waitFor();
    t.true(await chart?.isVisible());
  },
);

consoleTest('a monitor sees the cluster but cannot inject faults', async (tab, t) => {
  const { token } = await createToken(tab, 'watcher', ['cluster:monitor']);
  await tab.lookUp('Token', token);
  t.true(await tab.button('Restart n0').isDisabled());
  t.true(await tab.button('Test writes').isDisabled());
  t.is((await send(tab, token, 'POST /v1/dev/faults/servers/n0/restart')).status(), 403);
  t.is((await send(tab, '', 'GET /v1/dev/faults')).status(), 401);
  await tab.follow('Queues', 'mail');
  await tab.see('It needs the grant queues:read');
  await tab.follow('Workers');
  await tab.see('No workers');
});

consoleTest('an admin sees when each token was last used', async (tab, t) => {
  const used = await createToken(tab, 'busy', ['keys:read']);
  const unused = await createToken(tab, 'idle', ['keys:read']);
  await send(tab, used.token, 'GET /v1/auth/whoami');
  await tab.lookUp('Token', readAdminToken());
  await tab.follow('Tokens');
  const listTimes = (id: string) => tab.row('Tokens', id).locator('time');
  await listTimes(used.id).nth(1).waitFor({ timeout: 40_000 });
  t.is(await listTimes(unused.id).count(), 1);
  await tab.review('tokens');
});

consoleTest('a page from the back/forward cache has no access after a sign-out', async (tab, t) => {
  const { page } = tab;
  await page.addInitScript(`addEventListener('pageshow', ({ persisted }) => {
    if (persisted) localStorage.restoredText = document.body.innerText;
  })`);
  await page.reload();
  let restoredText: unknown;
  // The browser may evict a page, for example while its requests are slow to end.
  for (let attempt = 0; attempt < 10 && restoredText === undefined; attempt += 1) {
    await tab.lookUp('Token', readAdminToken());
    await tab.see('Accepts and commits');
    await page.goto(new URL('/livez', page.url()).href);
    await page.goto(getRunning().url);
    await tab.button('Sign out').click();
    await tab.see('Sign in to Gossip-Raft');
    // `goBack` would wait for a load event, which a restored page does not have.
    await Promise.all([page.waitForEvent('load'), page.evaluate('history.go(-2)')]);
    await tab.see('Sign in to Gossip-Raft');
    restoredText = await page.evaluate('localStorage.restoredText');
  }
  t.is(restoredText, '', 'the page was restored, and empty');
});

consoleTest('a copy of the session storage has no access after a sign-out', async (tab, t) => {
  const { page } = tab;
  await tab.lookUp('Token', readAdminToken());
  await tab.see('Accepts and commits');
  const copy = await page.evaluate<string>('JSON.stringify(sessionStorage)');
  t.false(copy.includes(readAdminToken().trim()));
  // The new tab gets a copy too.
  const [duplicate] = await Promise.all([
    page.waitForEvent('popup'),
    page.evaluate('void open(location.href)'),
  ]);
  await tab.see('Accepts and commits', duplicate);
  await tab.button('Sign out').click();
  await tab.see('Sign in to Gossip-Raft', duplicate);
  await page.evaluate(`void Object.assign(sessionStorage, ${copy})`);
  await page.reload();
  await tab.see('Sign in to Gossip-Raft');
  t.is(await page.evaluate('sessionStorage.length'), 0);
});

consoleTest('Back shows no address or title of the previous user', async (tab, t) => {
  const { page } = tab;
  const { token } = await createToken(tab, 'visitor', ['keys:read:shop/']);
  for (const key of ['plan-a', 'plan-b'])
    await send(tab, readAdminToken(), `PUT /v1/kv/${key}`, { key });
  await tab.lookUp('Token', readAdminToken());
  await tab.follow('Data', 'plan-a', 'plan-b', 'Leases');
  await tab.button('Sign out').click();
  await tab.see('Sign in to Gossip-Raft');
  t.is(await page.title(), 'Gossip-Raft');
  const readTraces = () => page.evaluate<string>('location.href + JSON.stringify(history.state)');
  await page.goBack();
  t.notRegex(await readTraces(), /plan|data/);
  await tab.lookUp('Token', token);
  await tab.see('Your token can read');
  await page.goBack();
  t.notRegex((await readTraces()) + (await page.content()), /plan-/);
  await tab.follow('Queues');
  await page.reload();
  await tab.see('It needs the grant');
  t.regex(page.url(), /#\/queues$/, "the user's own address stays");
});

consoleTest('an unconfirmed token gets no action, and keeps its address', async (tab, t) => {
  tab.expectFailedRequests(/503/);
  const json = { code: 'noLeader', detail: 'there is no leader' };
  await tab.page.route(/whoami/, route => route.fulfill({ status: 503, json }));
  await tab.visit('/tokens');
  await tab.lookUp('Token', readAdminToken());
  await tab.see('No server has confirmed your token');
  t.true(await tab.button('Restart n0').isDisabled());
  const links = tab.page.getByRole('navigation', { name: 'Main' }).getByRole('link');
  t.deepEqual(await links.allTextContents(), ['Cluster']);
  await tab.page.unroute(/whoami/);
  await tab.row('Tokens', 'admin').waitFor();
});

consoleTest('without a leader, each token gets only its own actions', async (tab, t) => {
  const { token } = await createToken(tab, 'observer', ['cluster:monitor']);
  const admin = (request: string) => send(tab, readAdminToken(), request);
  await admin('PUT /v1/dev/faults/cuts/n0/n1');
  await until('the leader to step down', async () => {
    return (await admin('GET /v1/auth/whoami')).status() >= 500;
  });
  tab.expectFailedRequests(/50\d|401/);
  await tab.lookUp('Token', token.replace(/.{8}$/, 'AAAAAAAA'));
  await tab.page.getByRole('alert').waitFor();
  t.is(await tab.page.locator('main button:enabled', { hasText: /Heal|Cut/ }).count(), 0);
  await tab.page.evaluate('sessionStorage.clear()');
  await tab.page.reload();
  await tab.lookUp('Token', token);
  await tab.page.getByTitle('Roles: observer').waitFor();
  t.true(await tab.button('Heal all').isDisabled());
  await tab.button('Sign out').click();
  await tab.lookUp('Token', readAdminToken());
  await tab.button('Heal all').click();
  await tab.see('Accepts and commits');
});
