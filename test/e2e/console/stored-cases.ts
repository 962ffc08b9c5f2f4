import type { ConsoleSuite } from './console-suite.ts';

/** The console shows what is stored. */
export function addStoredTests({ consoleTest, api }: ConsoleSuite): void {
  consoleTest(
    'an entry keeps its text, shows invisible characters and opens whole',
    async (tab, t) => {
      const order = JSON.stringify({
        items: Array.from({ length: 600 }, (_, index) => `item-${index}`),
      });
      const exact = ['{"name":"x","2027":"b","10":"c"}', '{"amount":1,"amount":2.50}'];
      const hidden = ['{"file":"a\u202eb","amount":1234}', '{"v":"a\u200bb"}'];
      await api(`POST /put_all?stream=${'long/'.repeat(26)}`, `[${[...exact, ...hidden, order]}]`);
      for (const address of ['/journal?order=ascend', '/journal']) {
        await tab.visit(address);
        await tab.see(address === '/journal' ? 'Latest entries' : 'The journal ends');
        for (const text of exact) await tab.see(text);
        await tab.see(String.raw`{"file":"a\u202eb","amount":1234}`);
        t.deepEqual(await tab.page.locator('mark').allTextContents(), ['\\u202e', '\\u200b']);
        await tab.button(/^Show all [\d,]+ characters/).click();
        await tab.see(order);
        await tab.button('Show less').click();
      }
      const entry = await tab.page.locator('.feed li > :last-child').last().boundingBox();
      t.true((entry?.width ?? 0) > 400, 'a long stream name leaves room for the entry');
      await tab.review('stored-text');
    },
  );

  consoleTest('a list that starts at a trimmed entry says that it was removed', async tab => {
    tab.expectFailedRequests(/410.*v1\/entries/);
    const { first, last } = await api<{ first: number; last: number }>('POST /put_all', [
      {},
      {},
      {},
    ]);
    await api('POST /v1/entries/trim', { before: last, confirm: true });
    for (const order of ['ascend', 'descend']) {
      await tab.visit(`/journal?from=${first}&order=${order}`);
      await tab.see(order === 'ascend' ? 'Sequence' : 'No entries match', tab.panel('Entries'));
      await tab.see(`Entry ${first} has been removed. The journal starts at ${last}.`);
    }
  });

  consoleTest('settings are exact, also on a phone, and a late schedule is marked', async tab => {
    await api('PUT /v1/retention', {
      prefix: 'a/',
      maxAgeMs: 252 * 3_600_000,
      maxBytes: 1_500_000,
      confirm: true,
    });
    await api('PUT /v1/schedules/often', { everyMs: 6_000_000, queue: 'timed', payload: 1 });
    await tab.page.setViewportSize({ width: 390, height: 844 });
    await tab.visit('/journal/streams');
    await tab.see('10 d 12 h', tab.panel('Retention'));
    await tab.see('1,500,000 B', tab.panel('Retention'));
    await tab.visit('/queues/schedules');
    await tab.see('Every 1 h 40 min');
    await tab.page.clock.setFixedTime(Date.now() + 7_200_000);
    await tab.see('overdue');
  });

  consoleTest('a queue or lease that does not exist has no actions', async (tab, t) => {
    tab.expectFailedRequests(/404.*v1\/leases/);
    await tab.visit('/queues?queue=mistyped');
    await tab.see('There is no queue "mistyped"');
    t.is(await tab.page.getByRole('main').getByRole('button').count(), 0);
    await tab.visit('/data/leases?lease=999999999');
    await tab.panel('Lease 999999999').locator('.empty').waitFor();
    t.is(await tab.button('Revoke').count(), 0);
  });

  consoleTest(
    'the log has the newest lines of all replicas by time, and outlasts them',
    async (tab, t) => {
      tab.expectFailedRequests(/404.*v1\/deployments\/chatty/);
      const program =
        'for (let n = 1; n <= 120; n++) console.log("line", n); setInterval(() => {}, 1000)';
      const web = {
        command: ['node', '-e', program],
        stop_grace_period: '200ms',
        deploy: { replicas: 2, update_config: { monitor: '100ms', parallelism: 0 } },
      };
      await api('POST /v1/deployments', {
        name: 'chatty',
        ServiceType: 'Process',
        services: { web },
      });
      await tab.visit('/services?name=chatty');
      const lines = tab.panel('Logs').getByRole('listitem');
      const lastLines = lines.filter({ hasText: 'line 120' });
      await lastLines.nth(1).waitFor();
      const oldIds = await tab
        .row('Instances of web', /./)
        .locator('td:first-child')
        .allTextContents();
      const newLastLines = lastLines.filter({ hasNotText: new RegExp(` (${oldIds.join('|')}) `) });
      await tab.confirm('Restart');
      await newLastLines.nth(1).waitFor();
      await tab.page.reload();
      await newLastLines.nth(1).waitFor();
      const times = (await lines.allTextContents()).map(line => line.slice(0, line.indexOf(' ')));
      t.deepEqual(times, times.toSorted());

      await tab.button('Pause').click();
      await tab.confirm('Scale web', 'Scale', { Replicas: '0' });
      await tab.see('No instances');
      t.is(await lines.count(), 200);
      await tab.page.reload();
      await newLastLines.nth(1).waitFor();
    },
  );
}
