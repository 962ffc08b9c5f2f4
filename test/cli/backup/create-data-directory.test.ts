import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { restoreDirectory } from '../../../src/cli/backup/create-data-directory.ts';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import type { LogIndex, Term } from '../../../src/common/types.ts';
import { counterMax } from '../../../src/common/types.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';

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
