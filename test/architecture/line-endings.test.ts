import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { testUnless } from '../fixtures/prerequisites.ts';

testUnless(spawnSync('git', ['rev-parse']).status === 0 ? undefined : 'needs git and a checkout')(
  'a checkout with core.autocrlf=true changes no script, source file or fixture',
  t => {
    const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-checkout-'));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const files = ['start-server.sh', '.ci/run', 'tsconfig.json', 'test/fixtures/format-1.backup'];
    const checkout = ['checkout-index', `--prefix=${folder}/`, ...files];
    execFileSync('git', ['-c', 'core.autocrlf=true', ...checkout]);
    for (const file of files) {
      const stored = execFileSync('git', ['cat-file', 'blob', `:${file}`]);
      t.true(readFileSync(join(folder, file)).equals(stored), file);
    }
  },
);
