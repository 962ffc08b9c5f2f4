import assert from 'node:assert/strict';
import { parseTextLog } from '../../src/cli/backup/parse-text-log.ts';
import { prepareReplay } from '../../src/cli/backup/prepare-replay.ts';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { splitJsonArray } from '../../src/common/codec/split-json-array.ts';
import { keyRange } from '../../src/machines/kv/key-range.ts';
import { endOfStoredKey } from '../../src/machines/kv/migrated-key.ts';
import { formatTransaction } from '../../src/machines/runtime/encoding/command-text.ts';
import { parseCommandLine } from '../../src/machines/runtime/encoding/parse-command-text.ts';
import { encodeChange, encodeQuery, encodeQueryResult } from '../../src/machines/runtime/query.ts';
import { formatOperation } from '../../src/machines/runtime/transaction.ts';
import type { Case } from '../fixtures/cases.ts';
import { addJobOperation, putKey } from '../fixtures/commands.ts';
import { InMemoryGateway } from '../gateway/in-memory-gateway.ts';

/** Stored bytes in Latin-1, and the JSON that is restored from them. */
const batches = [
  ['{"a":1}', '[{"malformed":"{\\"a\\":1}"}]'],
  ['[{"a":1},oops]', '[{"a":1},{"malformed":"oops]"}]'],
  ['[{}] rest', '[{"malformed":"[{}] rest"}]'],
  ['[{},1]', '[{},{"malformed":"1"}]'],
  ['[\xff]', '[{"malformed_base64":"W/9d"}]'],
] as const;

export const storedDataCases: readonly Case[] = [
  ...batches.map(([stored, expected]) => ({
    title: `the malformed journal batch ${stored} can be written to the text log and restored from it`,
    run: () => {
      const data = Buffer.from(stored, 'latin1');
      const count = splitJsonArray(data).length;
      const line = formatOperation({ op: 'journal.append', batchId: 'b', count, data });
      const [restored] = prepareReplay(parseCommandLine(`${line} 1`) ?? assert.fail(line)).success;
      assert(restored?.op === 'journal.append');
      assert.deepEqual([String(restored.data), restored.count], [expected, count]);
    },
  })),
  {
    title: 'a text log is replayed without comparisons from the level that records their outcome',
    run: () => {
      const bounds = { start: encodeUtf8('a'), end: encodeUtf8('b') };
      const compare = [{ on: 'keys.version', ...bounds, is: '=', number: 3 } as const];
      const logged = { compare, success: [putKey('a', 'won')], failure: [putKey('a', 'lost')] };
      const [held, failed] = [true, false].map(succeeded =>
        formatTransaction(logged, { type: 'done', succeeded, answers: [] }),
      );
      const text = ['LEVEL 3', held, 'LEVEL 4', held, failed, ''].join(' 1\n');
      assert.deepEqual(parseTextLog(text, 'logs.txt'), [
        { line: 2, transaction: logged },
        { line: 4, transaction: { compare: [], success: logged.success, failure: [] } },
        { line: 5, transaction: { compare: [], success: logged.failure, failure: [] } },
      ]);
    },
  },
  {
    title: 'a text log is replayed without the conditions on the end of a stream',
    run: () => {
      const text = 'PUT_STREAM a [{}] AFTER 0 1\nDELETE_STREAM a AFTER 1 1';
      const operations = parseTextLog(text, 'logs.txt').flatMap(line => line.transaction.success);
      assert.deepEqual(
        operations.map(operation => 'after' in operation && operation.after),
        [undefined, undefined],
      );
    },
  },
  {
    title: 'a stored job with a malformed payload and an impossible date is served as JSON',
    run: async () => {
      const app = new InMemoryGateway();
      const add = addJobOperation('not json');
      assert(add.op === 'jobs.add');
      app.log.do({
        ...add,
        jobs: add.jobs.map(job => ({ ...job, name: 'old', startsAtMs: 9e15 })),
      });
      const { text } = await app.get('/v1/jobs/old');
      assert.match(text, /"payload":\{"malformed":"not json"\}/);
      assert.equal(JSON.parse(text).starts_at, '9999-12-31T23:59:59.999Z');
    },
  },
  {
    title:
      'a migrated key of 1,025 bytes can be looked up, used as a pagination cursor and sent in a watch event',
    run: () =>
      assert.doesNotThrow(() => {
        const key = encodeUtf8(`\u0001\0${'z'.repeat(1023)}`);
        encodeQuery('keys.range', keyRange({ start: key, end: endOfStoredKey(key), limit: 1 }));
        encodeQueryResult('keys.range', {
          items: [],
          next: key,
          isMore: true,
          count: 1,
          revision: 1,
          oldest: 1,
        });
        encodeChange('keys', { key, revision: 1, item: undefined, previous: undefined });
      }),
  },
];
