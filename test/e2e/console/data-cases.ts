import { until } from '../../fixtures/until.ts';
import type { ConsoleSuite } from './console-suite.ts';
import { markup } from './console-tab.ts';

type Keys = { readonly keys: readonly Record<string, unknown>[] };

export function addDataTests({ consoleTest, api }: ConsoleSuite): void {
  const put = (...items: readonly object[]) =>
    api('POST /v1/txn', `{"then":${JSON.stringify(items.map(item => ({ op: 'put', ...item })))}}`);
  const read = async (key: string) =>
    (await api<Keys>(`GET /v1/kv?prefix=${encodeURIComponent(key)}`)).keys[0];

  consoleTest(
    'a key with markup is created, watched, edited and deleted as text',
    async (tab, t) => {
      const key = `a/../${markup}?#%+ é`;
      await tab.follow('Data');
      await tab.see('live', tab.panel('Changes'));
      await tab.confirm('New key', 'Create', { Key: key, Value: markup });
      await tab.see(markup, tab.page.getByLabel('Current value'));
      await tab.see(key, tab.panel('Changes'));
      await tab.confirm('Edit', 'Save', { Value: 'second\nline' });
      await tab.see('second', tab.page.getByLabel('Current value'));
      t.like(await read(key), { key, value: 'second\nline', version: 2 });
      await tab.page.getByText('Version 1').click();
      await tab.see(markup, tab.page.getByLabel('Value of version 1'));
      await tab.review('key');

      await tab.button('Edit').click();
      await put({ key, value: 'concurrent' });
      await tab.submit('Save', { Value: 'mine' });
      await tab.see('The key changed after you opened it', tab.dialog);
      t.is(await tab.dialog.getByLabel('Value').inputValue(), 'mine');
      await tab.see('concurrent', tab.dialog.getByLabel('Stored now'));
      await tab.review('key-conflict');
      await tab.button('Close', tab.dialog).click();
      await tab.see('concurrent', tab.page.getByLabel('Current value'));
      await tab.confirm('Delete');
      await tab.see('This key does not exist');
      await tab.see('delete', tab.panel('Changes'));
      t.is(await read(key), undefined);
      await tab.follow('Close the key');
      await tab.panel(key).waitFor({ state: 'detached' });
    },
  );

  consoleTest(
    'editing keeps line endings, the type and the TTL, and refuses binary',
    async (tab, t) => {
      await put(
        { key: 'edit/crlf', value: 'a\r\nb', type: 'text/csv', ttl: 600 },
        { key: 'edit/binary', value_base64: '/w==' },
      );
      await tab.follow('Data', 'edit/crlf');
      await tab.confirm('Edit', 'Save', { Value: 'a\nc' });
      const item = await read('edit/crlf');
      t.like(item, { value: 'a\r\nc', type: 'text/csv' });
      t.is(typeof item?.['lease'], 'number');
      await tab.follow('edit/binary');
      await tab.see('/w== (base64)', tab.page.getByLabel('Current value'));
      t.true(await tab.button('Edit').isDisabled());
      await tab.confirm('New key', 'Create', { Key: 'edit/ttl', 'Time to live': '600' });
      await tab.see('Expires in', tab.panel('edit/ttl'));
    },
  );

  consoleTest(
    'keys and their history are paged, and a paused watch misses nothing',
    async (tab, t) => {
      const keys = Array.from({ length: 120 }, (_, index) => `users/${1000 + index}`);
      await put(...keys.map(key => ({ key, value: '{"plan":"free"}' })), { key: 'z', value: '' });
      await tab.follow('Data');
      await tab.lookUp('Key prefix', 'users/');
      await tab.see('120 keys');
      t.is(await tab.row('Keys', 'users/').count(), 50);
      const list = tab.panel('Keys');
      for (const first of ['users/1050', 'users/1100']) {
        await tab.button('Next', list).click();
        await tab.row('Keys', first).waitFor();
      }
      t.is(await tab.row('Keys', /./).count(), 20);
      t.true(await tab.button('Next', list).isDisabled());

      await tab.see('live', tab.panel('Changes'));
      await tab.button('Pause').click();
      for (let version = 2; version <= 8; version += 1)
        await put({ key: 'users/1100', value: `v${version}` });
      await tab.button('Resume').click();
      await tab.see('v8', tab.panel('Changes'));
      t.is(await tab.panel('Changes').getByRole('listitem').count(), 7);
      await tab.follow('users/1100');
      await tab.see('Version 3');
      await tab.review('keys');
      await tab.button('Next', tab.panel('users/1100')).click();
      await tab.see('Version 1');
      await tab.button('Previous', list).click();
      await tab.row('Keys', 'users/1050').waitFor();
    },
  );

  consoleTest(
    'leases and locks show their holders, and can be revoked and released',
    async (tab, t) => {
      const { lease } = await api('POST /v1/leases', { ttlMs: 600_000 });
      await put({ key: 'sessions/ada', value: '1', lease });
      await api('POST /v1/locks/nightly/acquire', { holder: markup, lease });
      await api(
        'POST /v1/txn',
        '{"then":[{"op":"acquire","lock":"nightly","holder":"next","ttl":600,"wait":true}]}',
      );
      await tab.follow('Data', 'Leases', `${lease}`);
      await tab.row('Attached keys and locks', 'sessions/ada').waitFor();
      await tab.review('leases');
      await tab.follow('nightly');
      await tab.row('Locks', markup).waitFor();
      await tab.row('Waiters', 'next').waitFor();
      await tab.review('locks');
      await tab.confirm('Release');
      t.like(await api('GET /v1/locks/nightly'), { holder: 'next' });
      await tab.lookUp('Lock name', 'unused');
      await tab.see('This lock is free');
      tab.expectFailedRequests(/404.*\/v1\/leases\//);
      await tab.follow('Leases', `${lease}`);
      await tab.confirm('Revoke');
      t.is(await read('sessions/ada'), undefined);
    },
  );

  consoleTest('a page holds one stream, and closes it while the tab is hidden', async (tab, t) => {
    const streams = new Set<unknown>();
    tab.page.on('request', request => {
      if (request.headers()['accept'] === 'text/event-stream') streams.add(request);
    });
    tab.page.on('requestfailed', request => streams.delete(request));
    // More streams than the browser has connections.
    for (let count = 0; count < 7; count += 1) {
      await tab.page.evaluate(`location.hash = '/data?prefix=hidden/${count}'`);
      await tab.see(`hidden/${count}`, tab.panel('Changes'));
      await tab.see('live', tab.panel('Changes'));
    }
    await until('one stream to remain', () => streams.size === 1);
    // A headless browser never hides a tab.
    const setHidden = (value: boolean) =>
      tab.page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true });
        document.dispatchEvent(new Event('visibilitychange'))`);
    await setHidden(true);
    await until('the stream to close', () => streams.size === 0);
    await put({ key: 'hidden/6', value: 'written meanwhile' });
    await setHidden(false);
    await tab.see('written meanwhile', tab.panel('Changes'));
    t.is(streams.size, 1);
  });

  consoleTest('the journal is followed and browsed, with large numbers intact', async tab => {
    await api(
      'POST /put_all',
      Array.from({ length: 70 }, (_, order) => ({ event: 'paid', order })),
    );
    await tab.follow('Journal');
    await tab.see('"order":69');
    await api('POST /put_all', `[{"id":12345678901234567890,"note":"${markup}"}]`);
    await tab.see(`{"id":12345678901234567890,"note":"${markup}"}`);
    await tab.page.locator('.feed time').last().waitFor();
    await tab.review('journal');
    await tab.lookUp('Sequence number', '3');
    await tab.row('Entries', '"order":2}').waitFor();
    await tab.button('Next').click();
    await tab.row('Entries', markup).waitFor();
    await tab.review('journal-browse');
    tab.expectFailedRequests(/400.*from=three/);
    await tab.lookUp('Sequence number', 'three');
    await tab.see(/"from"/, tab.page.getByRole('alert'));
    await tab.follow('Follow');
    await tab.see('live');
  });

  consoleTest(
    'a consumer that has lost an entry is shown with its process and the range',
    async tab => {
      const { first } = await api<{ first: number }>('POST /put_all?stream=brief/1', [{}, {}, {}]);
      const open = `{"op":"open_consumer","name":"late","prefix":"brief/","next":${first}}`;
      await api('POST /v1/txn', `{"then":[${open}]}`);
      await api('PUT /v1/retention', { prefix: 'brief/', maxAgeMs: 1000, confirm: true });
      await api('POST /v1/locks/consumers:late/acquire', { holder: 'worker', ttl: 600 });
      await tab.follow('Journal', 'Consumers');
      await tab
        .row(
          'Consumers',
          new RegExp(`overtakenworker.*Lost entries from ${first} to ${first + 2}\\.`),
        )
        .waitFor();
      await tab.review('overtaken');
    },
  );

  consoleTest('streams and consumers are listed, and a stream is browsed by time', async tab => {
    await api(`POST /put_all?stream=${encodeURIComponent(`orders/${markup}`)}`, [{ step: 'new' }]);
    await api(
      'POST /put_all?stream=orders/17',
      Array.from({ length: 60 }, (_, step) => ({ step })),
    );
    await api(
      'POST /v1/txn',
      '{"then":[{"op":"open_consumer","name":"billing","prefix":"orders/"},{"op":"fail_consumer","name":"billing","next":0,"error":"Error: the order has no currency"}]}',
    );
    await tab.follow('Journal', 'Consumers');
    await tab.row('Consumers', 'no currency').waitFor();
    await tab.row('Consumers', 'orders/ (prefix)').waitFor();
    await api('POST /v1/locks/consumers:billing/acquire', { holder: 'worker', ttl: 600 });
    await tab.row('Consumers', /(failing|stuck)worker/).waitFor();
    await tab.review('consumers');
    await tab.page.goto(tab.page.url().replace(/#.*/, '#/journal/streams'));
    await tab.row('Streams', markup).waitFor();
    await api('PUT /v1/retention', {
      prefix: 'orders/',
      maxAgeMs: 86_400_000,
      maxBytes: 2 ** 30,
      confirm: true,
    });
    await tab.row('Retention', /orders\/.*1 GiB/).waitFor();
    await tab.row('Retention', 'Without a rule').waitFor();
    await tab.review('streams');
    await tab.follow('orders/17');
    await tab.row('Entries', '"step":59').waitFor();
    await tab.button('Next').click();
    await tab.row('Entries', '"step":0').waitFor();
    await tab.review('stream-entries');
    await tab.page.getByLabel('Until').fill('2020-01-01T00:00');
    await tab.button('Browse').click();
    await tab.see('No entries match');
    const { last } = await api<{ last: number }>('POST /put_all?stream=orders/17', [{}]);
    await api('POST /v1/entries/trim', { stream: 'orders/17', before: last, force: true });
    await tab.follow('Follow');
    await tab.see('has deleted the first entries of this stream');
  });
}
