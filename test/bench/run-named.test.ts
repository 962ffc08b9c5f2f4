import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import test from 'ava';

const run = (script: string, args: readonly string[], cwd = '.') =>
  spawnSync(process.execPath, [resolve(`dist/test/${script}/run.js`), ...args], {
    cwd,
    encoding: 'utf8',
  });

const manual = readdirSync('docs', { recursive: true, encoding: 'utf8' })
  .filter(path => path.endsWith('.md'))
  .map(path => readFileSync(join('docs', path), 'utf8'))
  .join('\n');

for (const script of ['bench', 'soak']) {
  test(`${script} answers an unknown name with the names that the manual documents`, t => {
    const { status, stderr } = run(script, ['toString']);
    t.is(status, 2);
    const mentions = manual.matchAll(new RegExp(`npm run ${script} -- ([a-z][\\w-]*)`, 'g'));
    t.deepEqual(
      /expected one of (.*)/.exec(stderr)?.[1]?.split(', '),
      [...new Set([...mentions].map(([, name = '']) => name))].sort((a, b) => (a < b ? -1 : 1)),
    );
  });
}

test('a failed run prints its commit, and records it with the exit code', t => {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const { stderr } = run('soak', ['retries', 'no number'], folder);
  const record = JSON.parse(readFileSync(join(folder, 'results/runs.jsonl'), 'utf8'));
  t.like(record, { command: "npm run soak -- retries 'no number'", exitCode: 1 });
  t.regex(record.commit, /^([0-9a-f]{7,}|unknown)/);
  t.true(stderr.includes(`commit ${record.commit}\n`));
  t.regex(stderr, /expected a duration in minutes, got no number/);
});
