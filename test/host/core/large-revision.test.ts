import test from 'ava';
import type { ByteString } from '../../../src/common/codec/byte-string.ts';
import { noQueryContext, WatchHub } from '../../../src/etcd/services/watch-hub.ts';
import { MachineWatch } from '../../../src/host/core/machine-watch.ts';
import { newestRevision } from '../../../src/machines/kv/state.ts';
import { changesPerPart } from '../../../src/machines/kv/watch.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { putKey } from '../../fixtures/commands.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

const keys = Array.from({ length: 2.5 * changesPerPart }, (_, number) => `key-${10_000 + number}`);
const [start, end] = ['key-' as ByteString, 'key.' as ByteString];
const filter = { start, end, puts: true, deletes: true, withPrevious: false };

/** Ends a lease with all `keys`, and returns the revision before that. */
function createLog(): { log: LogHarness; cursor: number } {
  const log = new LogHarness();
  log.open();
  log.do({ op: 'leases.grant', ttlMs: 1000 });
  for (const key of keys) log.do({ ...putKey(key, ''), lease: 1 } as Operation);
  const cursor = newestRevision(log.keys);
  log.do({ op: 'leases.revoke', leases: [1] });
  return { log, cursor };
}

test('a watch encodes a very large revision over several turns and sends it whole, even if it is compacted meanwhile', t => {
  const { log, cursor } = createLog();
  const sent: [changes: readonly string[], through: number, report?: unknown][] = [];
  const counts = { encoded: 0, continued: 0 };
  const watch = new MachineWatch<'keys', string>(
    { isClosed: false, waitingBytes: 0, send: (...args) => sent.push(args), end: () => t.fail() },
    {
      state: log.state,
      view: () => noQueryContext,
      encode: ({ key }) => {
        counts.encoded += 1;
        return key;
      },
      continueLater: () => {
        counts.continued += 1;
      },
    },
    { name: 'keys', filter, after: cursor },
  );
  watch.advance();
  t.deepEqual(counts, { encoded: changesPerPart, continued: 1 });
  log.do({ op: 'keys.compact', revision: cursor + 1 });
  watch.advance();
  watch.ping();
  t.deepEqual(counts, { encoded: 2 * changesPerPart, continued: 2 });
  watch.advance();
  t.deepEqual(sent, [
    [[], cursor],
    [keys, cursor + 1],
  ]);
});

test('etcd watchers with equal filters share the parts of a very large revision', t => {
  const { log, cursor } = createLog();
  const hub = new WatchHub(() => log.state.states, { awaitCommits: () => () => undefined });
  const progress = Array.from({ length: 3 }, () => {
    const page = hub.openPage(filter, cursor);
    return [page.readPart(), page.changes.length];
  });
  t.deepEqual(progress, [
    [undefined, changesPerPart],
    [undefined, 2 * changesPerPart],
    [cursor + 1, keys.length],
  ]);
});
