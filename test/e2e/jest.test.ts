import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { InstalledPackage } from '../fixtures/installed-package.ts';

const jestVersion = '30.5.2';

const run = promisify(execFile);
const cleanups: (() => void)[] = [];
test.after.always(() => {
  for (const cleanup of cleanups) cleanup();
});

const installed = new InstalledPackage({ teardown: cleanup => cleanups.push(cleanup) });
const installFlags = ['--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund'];
installed.run('npm', 'install', `jest@${jestVersion}`, ...installFlags);
// A CommonJS project without any configuration.
const cwd = join(installed.folder, 'app');
cpSync('test/fixtures/jest', cwd, { recursive: true });
installed.write('app/package.json', '{}');

test("every entry point works under Jest's default configuration", async t => {
  const [port] = await freePorts(1);
  const jest = join(installed.folder, 'node_modules/jest/bin/jest.js');
  const options = { cwd, env: { ...process.env, FREE_PORT: `${port}` }, timeout: 240_000 };
  const { stderr } = await run(process.execPath, [jest, '--no-colors'], options);
  t.regex(stderr, /^Tests: +(\d+) passed, \1 total$/m);
  t.notRegex(stderr, /did not exit/);
});
