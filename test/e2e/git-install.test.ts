import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);

const program = `
import { connect, createClient } from 'gossip-raft/client';
import { startCluster } from 'gossip-raft/testing';

const { config } = await startCluster({ servers: 1 });
const client = createClient({ cluster: connect({ config }) });
console.log(await client.kv.increment('installs'));
await client.close();
`;

// npm builds the last commit, so this test does not see uncommitted changes.
test('the package builds and works when npm installs it from a git URL', async t => {
  t.timeout(15 * 60_000);
  const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-git-'));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, 'package.json'), '{}');
  writeFileSync(join(cwd, 'program.mjs'), program);
  const commit = (await run('git', ['rev-parse', 'HEAD'])).stdout.trim();
  const url = `git+${pathToFileURL(process.cwd())}#${commit}`;

  await run('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', url], { cwd });
  t.deepEqual(await run('node', ['program.mjs'], { cwd }), { stdout: '1\n', stderr: '' });
});
