import assert from 'node:assert/strict';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { TextKeys } from '../../../src/client/kv/text-keys.ts';
import type { Case } from '../../fixtures/cases.ts';

const client = { transact: () => assert.fail('the request was sent') } as unknown as ClusterClient;

const unsafeSelectors: readonly unknown[] = [
  ...[undefined, null, 'cache/', '', 7, [], ['cache/'], /cache/, {}],
  ...[{ prefx: 'a' }, { key: 'a' }, { prefix: undefined }, { prefix: null }, { prefix: '' }],
  ...[{ start: '' }, { end: '' }, { start: undefined, end: undefined }],
  ...[
    { start: 'a', end: undefined },
    { start: undefined, end: 'b' },
  ],
  ...[
    { start: 'a', ned: 'b' },
    { prefix: 'a', start: 'ab' },
  ],
];

export const keySelectorCases: readonly Case[] = [
  {
    title: 'deleteRange sends nothing for a missing, empty, ambiguous or misspelled selector',
    async run() {
      const keys = new TextKeys(client, { timeoutMs: 1000 });
      for (const selector of unsafeSelectors) {
        await assert.rejects(keys.deleteRange(selector as never), { code: 'invalidArgument' });
      }
    },
  },
  {
    title: 'a read without a limit fails if its order has no further pages and keys remain',
    async run() {
      const answer = { items: [], count: 20_000, revision: 1, next: undefined, isMore: true };
      const reader = { transact: client.transact, query: async () => ({ answer }) };
      const keys = new TextKeys(reader as unknown as ClusterClient, { timeoutMs: 1000 });
      await assert.rejects(keys.read({ isDescending: true }), /pass a limit/);
      assert.equal((await keys.read({ isDescending: true, limit: 5 })).isMore, true);
    },
  },
];
