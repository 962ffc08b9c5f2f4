import { execFile } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';

const script = 'scripts/prepare-checkout.js';
const manifest = {
  name: 'checkout',
  scripts: { prepare: 'npm run --silent build', build: 'node build.cjs' },
  devDependencies: { tool: 'file:tool' },
};
const files = {
  'package.json': JSON.stringify(manifest),
  'package-lock.json': JSON.stringify({
    lockfileVersion: 3,
    packages: {
      '': manifest,
      'node_modules/tool': { resolved: 'tool', link: true },
      tool: { version: '1.0.0', dev: true },
    },
  }),
  'tool/package.json': '{"name":"tool","version":"1.0.0"}',
  'tool/index.js': '',
  'src/main.ts': '',
  'proto/a.proto': '',
  'builds.txt': '',
  'build.cjs': `require('tool');
    const fs = require('node:fs');
    if (fs.readFileSync('src/main.ts', 'utf8') === 'broken') process.exit(3);
    fs.appendFileSync('builds.txt', 'x');
    fs.mkdirSync('dist', { recursive: true });
    fs.writeFileSync('dist/.built', 'x');`,
};

test('three terminals install and build a fresh clone once, and again only after an edit', async t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-clone-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  cpSync(script, join(root, script.replace(/js$/, 'mjs')));
  const prepare = () =>
    promisify(execFile)(process.execPath, [join(root, script.replace(/js$/, 'mjs'))]);
  const countBuilds = (): number => readFileSync(join(root, 'builds.txt')).length;
  const edit = (text: string): void => {
    writeFileSync(join(root, 'src/main.ts'), text);
    utimesSync(join(root, 'dist/.built'), 1, 1);
  };

  await Promise.all([prepare(), prepare(), prepare()]);
  t.is(countBuilds(), 1);
  t.like(await prepare(), { stdout: '', stderr: '' });
  edit('changed');
  t.notRegex((await prepare()).stderr, /npm ci/);
  t.is(countBuilds(), 2);
  edit('broken');
  await t.throwsAsync(prepare(), { code: 3 });
});
