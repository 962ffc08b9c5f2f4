import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { restoreDirectory } from '../../../src/cli/backup/create-data-directory.ts';
import { inspectDirectory } from '../../../src/cli/backup/inspect-directory.ts';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { LogIndex, Term } from '../../../src/common/types.ts';
import { counterMax } from '../../../src/common/types.ts';
import { getKeysState } from '../../../src/machines/etcd/state.ts';
import { newestRevision } from '../../../src/machines/kv/state.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

test("restoreDirectory fails and creates no data directory when the backup's log index is too close to the maximum", async t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-restored-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const restore = (name: string, index: number) =>
    restoreDirectory(
      join(root, name),
      { clusterName: 'cluster', nodeId: 'n0' },
      {
        position: { term: 1 as Term, index: index as LogIndex },
        state: createReplicatedState(),
        async *batches() {},
        origin: 'origin',
      },
    );
  await restore('often', counterMax - 4e12);
  t.true(existsSync(join(root, 'often')));
  for (const index of [counterMax - 2e12, counterMax + 1e12]) {
    const error = await t.throwsAsync(restore('too-often', index), { instanceOf: StartupError });
    t.regex(error?.message ?? '', /restored too many times/);
    t.false(existsSync(join(root, 'too-often')));
  }
});

test('restoreDirectory skips revisions when an import has moved them beyond the log index', async t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-restored-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const log = new LogHarness();
  log.open();
  log.run({ type: 'raiseLevel', level: featureLevels.etcdImport });
  log.do({ op: 'etcd.import', revision: 5e12 + 7, keys: [] });
  const position = { term: 1 as Term, index: log.state.appliedIndex as LogIndex };
  const content = { position, state: log.state, async *batches() {}, origin: 'origin' };
  await restoreDirectory(root, { clusterName: 'cluster', nodeId: 'n0' }, content);
  const { sources } = await inspectDirectory(root, []);
  t.is(newestRevision(getKeysState(sources.state.states)), 7e12);
});
