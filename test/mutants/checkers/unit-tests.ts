import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Case } from '../../fixtures/cases.ts';

/** Returns a case for each AVA file in a folder of `test`, which runs it on the mutated build. */
export function listUnitTests(folder: string): readonly Case[] {
  const cwd = fileURLToPath(new URL(`../../${folder}`, import.meta.url));
  return readdirSync(cwd, { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.test.js'))
    .map(file => ({ title: file.replace('.test.js', ''), run: () => runFile(cwd, file) }));
}

function runFile(cwd: string, file: string): void {
  // AVA would otherwise find the project's configuration, which names the unmutated build.
  writeFileSync(join(cwd, 'package.json'), '{"type":"module"}');
  // At idle priority, a file can get no CPU time for many minutes.
  const args = [resolve('node_modules/.bin/ava'), '--tap', '--timeout=30m', file];
  const { status, stdout } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
  if (status === 0) return;
  const failure = /^not ok \d+ - (.*)\n.*\n +name: AssertionError\n +assertion: /m.exec(stdout);
  // A TypeError does not count as a kill.
  if (failure === null) throw new TypeError(`${file} failed without a failed assertion: ${stdout}`);
  assert.fail(failure[1]);
}
