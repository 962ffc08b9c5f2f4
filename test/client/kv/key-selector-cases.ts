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
];
