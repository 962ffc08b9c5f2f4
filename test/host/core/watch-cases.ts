import assert from 'node:assert/strict';
import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import { noQueryContext } from '../../../src/etcd/services/watch-hub.ts';
import { MachineWatch } from '../../../src/host/core/machine-watch.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey } from '../../fixtures/commands.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
const [start, end] = ['a' as ByteString, 'z' as ByteString];
const filter = { start, end, puts: true, deletes: true, withPrevious: false };

export const watchCases: readonly Case[] = [
  {
    title: 'a slow watcher gets every change once, in messages of limited size',
    run() {
      const log = new LogHarness();
      log.open();
      for (const key of keys) log.do(putKey(key, 'x'.repeat(1000)));
      const received: string[] = [];
      const watcher = {
        isClosed: false,
        waitingBytes: 0,
        send(changes: readonly string[]): void {
          received.push(...changes);
          watcher.waitingBytes += 1000 * changes.length;
        },
        end: () => assert.fail('the watch has ended'),
      };
      const watch = new MachineWatch<'keys', string>(
        watcher,
        {
          state: log.state,
          view: () => noQueryContext,
          encode: ({ key }) => key,
          continueLater: assert.fail,
        },
        { name: 'keys', filter, after: 0 },
        { messageMaxBytes: 500, backlogMaxBytes: 1500 },
      );
      for (const count of [2, 4, 6]) {
        watcher.waitingBytes = 0;
        watch.advance();
        assert.deepEqual(received, keys.slice(0, count));
      }
    },
  },
];
