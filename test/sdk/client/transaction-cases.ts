import assert from 'node:assert/strict';
import type { Client, Value } from '../../../src/sdk/client.ts';
import { range } from './streams.ts';

/** A conformance case that only sends transactions, so that it also runs without a server. */
type TransactionCase = {
  readonly title: string;
  run(context: { readonly client: Client; readonly name: string }): Promise<void>;
};

export const fill = (client: Client, prefix: string, count: number) =>
  client.transaction({
    success: range(count).map(n => ({ op: 'put', key: prefix + n, value: '' }) as const),
  });

export const transactionCases: readonly TransactionCase[] = [
  {
    title: 'a number is compared as a number, and a string in byte order',
    async run({ client, name: key }) {
      const rows: readonly (readonly [
        stored: Value | undefined,
        relations: string,
        given: Value,
      ])[] = [
        [undefined, '', 1],
        [9, '<', 100],
        ['1000', '>', 20],
        [-2, '<', -1],
        [10.5, '>', 9.75],
        [1e21, '>', 2],
        ['7\n', '>', 6],
        [5, '', 5],
        ['9223372036854775807', '>', Number.MAX_SAFE_INTEGER],
        ['', '', 1],
        ['0x10', '', 1],
        [9, '>', '100'],
      ];
      for (const [stored, relations, value] of rows) {
        if (stored !== undefined) await client.kv.put(key, stored);
        for (const is of ['<', '>'] as const) {
          const { succeeded } = await client.transaction({ compare: [{ key, is, value }] });
          assert.equal(succeeded, relations === is, `${stored} ${is} ${value}`);
        }
      }
    },
  },
  {
    title: 'a list without a limit is whole, or the writes of its transaction have no effect',
    async run({ client, name: prefix }) {
      const list = { op: 'list', prefix } as const;
      const take = () => client.transaction({ success: [list, { op: 'deleteRange', prefix }] });
      await fill(client, prefix, 150);
      const { results } = await take();
      assert.deepEqual([results[0]?.length, results[1]], [150, 150]);
      await fill(client, prefix, 1000);
      await assert.rejects(take(), { code: 'tooLarge' });
      await assert.rejects(client.transaction({ success: [list] }), { code: 'tooLarge' });
      const page = await client.transaction({ success: [{ ...list, limit: 100 }] });
      assert.equal(page.results[0]?.length, 100);
      assert.equal(await client.kv.deleteRange({ prefix }), 1000);
    },
  },
  {
    title: 'a transaction reads its operations before it returns',
    async run({ client, name: key }) {
      const success = [{ op: 'increment', key } as const];
      const call = client.transaction({ success });
      success.push(...success);
      assert.deepEqual((await call).results, [1]);
    },
  },
];
