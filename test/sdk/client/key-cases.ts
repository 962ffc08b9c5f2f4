import assert from 'node:assert/strict';
import type { ConformanceCase } from './conformance.ts';
import { range, take } from './streams.ts';

export const keyCases: readonly ConformanceCase[] = [
  {
    title: 'kv.get returns text, JSON and bytes as they were written',
    async run({ client: { kv }, name }) {
      assert.equal(await kv.get(name), undefined);
      const values = ['', '{"a":1}', 'Zü\n\0😀', { a: [1, null] }, 0, null, false];
      for (const value of [...values, Buffer.from([0, 255]), Buffer.from('text'), Buffer.of()]) {
        const { revision, version } = await kv.put(name, value);
        const item = await kv.get(name);
        assert.deepEqual([item?.value, item?.revision, item?.version], [value, revision, version]);
      }
      await kv.put(name, new Uint8Array([1, 2, 3, 4]).subarray(1, 3));
      assert.deepEqual((await kv.get(name))?.value, Buffer.of(2, 3));
    },
  },
  {
    title: 'the typed stores read any content type, and a malformed value fails only on access',
    async run({ client: { kv }, name }) {
      await kv.put(`${name}a`, '{"port":80}');
      await kv.put(`${name}b`, Buffer.of(255));
      const json = kv.json<{ port: number }>();
      const [valid, malformed] = (await json.list({ prefix: name })).items;
      assert.equal(valid?.value.port, 80);
      assert.throws(() => malformed?.value, { code: 'valueFormat' });
      assert.deepEqual((await kv.bytes().get(`${name}a`))?.value, Buffer.from('{"port":80}'));
      await kv.json().put(name, 'quoted');
      assert.equal((await kv.text().get(name))?.value, '"quoted"');
    },
  },
  {
    title: 'kv.get finds keys that are special in a URL or have the maximum length',
    async run({ client: { kv }, name }) {
      const longest = name + 'x'.repeat(1024 - Buffer.byteLength(name));
      for (const key of ['..', `${name}/../?a=%41#&`, longest]) {
        await kv.put(key, key);
        assert.equal((await kv.get(key))?.value, key);
      }
      assert.equal(await kv.get(longest.slice(0, -1)), undefined);
      const rejection = { code: 'badParameter', outcome: 'rejected' };
      await assert.rejects(kv.put(`${longest}x`, ''), rejection);
      await assert.rejects(kv.get(`${longest}x`), rejection);
    },
  },
  {
    title: 'kv.list and kv.scan read all pages at the revision of the first',
    async run({ client: { kv }, name: prefix }) {
      await Promise.all(range(5).map(index => kv.put(`${prefix}${index}`, index)));
      const first = await kv.list({ prefix, limit: 3 });
      const scan = kv.scan({ prefix, pageSize: 2 });
      const scanned = await take(scan, 1);
      assert.equal(await kv.deleteRange({ start: `${prefix}2`, end: `${prefix}4` }), 2);
      const second = await kv.list({ prefix, limit: 3, cursor: first.cursor });
      for await (const item of scan) scanned.push(item);
      assert.deepEqual([...first.items, ...second.items], scanned);
      assert.deepEqual(
        scanned.map(({ value }) => value),
        range(5),
      );
      assert.equal(second.cursor, undefined);
      assert.equal(await kv.count({ prefix }), 3);
      assert.equal((await kv.get(`${prefix}2`, { revision: first.revision }))?.value, 2);
      assert.deepEqual(
        [await kv.delete(`${prefix}0`), await kv.delete(`${prefix}0`)],
        [true, false],
      );
    },
  },
  {
    title: 'exactly one of several concurrent compareAndSet calls succeeds',
    async run({ client: { kv }, name }) {
      const race = async (expected: Parameters<typeof kv.compareAndSet>[1], first: number) => {
        const writes = range(4, first).map(value => kv.compareAndSet(name, expected, value));
        const winners = (await Promise.all(writes)).filter(result => result !== undefined);
        assert.equal(winners.length, 1);
        return (await kv.get(name)) ?? assert.fail('the key is missing');
      };
      const { revision } = await race({ exists: false }, 0);
      const { value } = await race({ revision }, 10);
      assert.equal((await race({ value }, 20)).version, 3);
    },
  },
  {
    title: 'writes with the same idempotency key take effect once, also from another client',
    async run({ client: { kv }, open, name }) {
      const options = { idempotencyKey: name.slice(0, 36) };
      assert.equal(await kv.increment(name, 5, options), 5);
      assert.equal(await open().kv.increment(name, 5, options), 5);
      await assert.rejects(kv.increment(name, 6, options), { code: 'keyConflict' });
      assert.equal(await kv.increment(name), 6);
    },
  },
  {
    title: 'a transaction writes keys, the journal and jobs together, or nothing',
    async run({ client, name }) {
      const queue = name.slice(0, 36);
      const create = () =>
        client.transaction({
          compare: [{ key: name, exists: false }],
          success: [
            { op: 'put', key: name, value: { state: 'new' } },
            { op: 'append', entries: [{ name }] },
            { op: 'addJobs', jobs: [{ queue, id: queue, payload: 1 }] },
          ],
          failure: [
            { op: 'get', key: name },
            { op: 'list', prefix: name },
          ],
        });
      const created = await create();
      assert.ok(created.succeeded);
      const [put, { first }, jobs] = created.results;
      assert.deepEqual(put, { revision: created.revision, version: 1 });
      assert.deepEqual((await client.log.read({ from: first, limit: 1 })).entries[0]?.data, {
        name,
      });
      assert.deepEqual(jobs, [{ id: queue, state: 'ready' }]);
      const repeated = await create();
      assert.ok(!repeated.succeeded);
      assert.deepEqual(repeated.results[0]?.value, { state: 'new' });
      assert.deepEqual(repeated.results[1], [repeated.results[0]]);
      const failing = client.transaction({
        success: [
          { op: 'put', key: `${name}2`, value: '' },
          { op: 'increment', key: name },
        ],
      });
      await assert.rejects(failing, { code: 'notANumber', outcome: 'rejected' });
      assert.equal(await client.kv.get(`${name}2`), undefined);
      const misspelled = { op: 'addJobs', jobs: [{ payload: 1, qeue: 'a' }] } as const;
      await assert.rejects(client.transaction({ success: [misspelled] }), /did you mean "queue"/);
    },
  },
  {
    title: 'kv.watch yields existing keys, writes, deletions and expiries in order',
    async run({ client: { kv }, name }) {
      await kv.put(`${name}a`, 1);
      const watch = kv.watch({ prefix: name, includeExisting: true, includePrevious: true });
      const single = kv.watch({ key: name });
      await Promise.all([watch.ready, single.ready]);
      await kv.put(`${name}a`, 2);
      await kv.delete(`${name}a`);
      await kv.put(name, 'short', { ttlMs: 50 });
      const changes = await take(watch, 5);
      assert.deepEqual(
        changes.map(({ type, key, value, previous }) => [type, key, value, previous?.value]),
        [
          ['put', `${name}a`, 1, undefined],
          ['put', `${name}a`, 2, 1],
          ['delete', `${name}a`, undefined, 2],
          ['put', name, 'short', undefined],
          ['delete', name, undefined, 'short'],
        ],
      );
      assert.deepEqual(
        (await take(single, 2)).map(({ type }) => type),
        ['put', 'delete'],
      );
      const resumed = kv.watch({ prefix: name, after: Number(changes[1]?.revision) });
      assert.equal((await take(resumed, 1))[0]?.revision, changes[2]?.revision);
      await assert.rejects(kv.watch({ key: name, after: 2 ** 40 }).next(), { code: 'future' });
    },
  },
  {
    title: 'a watch that continues at the resumeAfter of any change misses no later change',
    async run({ client, name }) {
      const { kv } = client;
      const putAll = (...keys: string[]) =>
        client.transaction({
          success: keys.map(key => ({ op: 'put', key: name + key, value: 1 })),
        });
      await putAll('b');
      await putAll('a');
      const watch = kv.watch({ prefix: name, includeExisting: true });
      await watch.ready;
      await putAll('c', 'd');
      await kv.delete(`${name}a`);
      await putAll('e');
      const [first, ...later] = await take(watch, 5);
      assert.equal(first?.resumeAfter, undefined);
      for (const [index, expected] of ['cdae', 'cdae', 'ae', 'e'].entries()) {
        const resumed = kv.watch({ prefix: name, after: Number(later[index]?.resumeAfter) });
        const changes = await take(resumed, expected.length);
        assert.equal(changes.map(({ key }) => key.at(-1)).join(''), expected);
      }
    },
  },
  {
    title: 'a waiting watch ends on close() and client.close(), and throws the reason of an abort',
    async run({ client, name: key }) {
      const controller = new AbortController();
      const watches = [undefined, controller.signal, undefined].map(signal =>
        client.kv.watch({ key, signal }),
      );
      await Promise.all(watches.map(({ ready }) => ready));
      await client.kv.put(key, '');
      await Promise.all(watches.map(watch => take(watch, 1)));
      const [closed, cancelled, last] = watches.map(watch => watch.next());
      watches[0]?.close();
      assert.equal((await closed)?.done, true);
      controller.abort(new Error('enough'));
      await assert.rejects(async () => cancelled, /enough/);
      await client.close();
      assert.equal((await last)?.done, true);
      await assert.rejects(client.kv.get(key), { code: 'clientClosed', outcome: 'rejected' });
    },
  },
  {
    title: 'log.tail yields old and new entries, and without "from" only new ones',
    async run({ client: { log }, cluster, name }) {
      const { first, last } = await log.append([
        { name, n: 0 },
        { name, n: 1 },
      ]);
      assert.equal(last, first + 1);
      const [all, live] = [log.tail({ from: first }), log.tail()];
      await live.ready;
      // Line breaks in stored JSON must not split an event.
      await cluster.put(`[{"name":${JSON.stringify(name)},\r\n\n"n":2}]`);
      const read = async (tail: typeof all): Promise<unknown[]> => {
        const numbers: unknown[] = [];
        for await (const { data } of tail) {
          if (data['name'] === name) numbers.push(data['n']);
          if (numbers.at(-1) === 2) break;
        }
        return numbers;
      };
      assert.deepEqual([await read(all), await read(live)], [[0, 1, 2], [2]]);
      const page = await log.read({ from: first, limit: 1 });
      const time = page.entries[0]?.time ?? '';
      assert.ok(Date.parse(time) > 0);
      assert.deepEqual(
        [page.entries, page.next],
        [[{ seq: first, time, data: { name, n: 0 } }], last],
      );
      await assert.rejects(log.tail({ from: 2 ** 40 }).next(), { code: 'future' });
    },
  },
];
