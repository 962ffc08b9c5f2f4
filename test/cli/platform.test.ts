import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createFolder } from '../systems/run-program.ts';

const nodes = { n0: { host: 'localhost', port: 1 } };

/** Runs a command that must fail, as if on another system, and returns its error. */
function runOn(
  t: ExecutionContext,
  platform: string,
  command: string,
  configuration: object,
): string {
  const path = join(createFolder(t), 'configuration.json');
  writeFileSync(path, JSON.stringify(configuration));
  const preload = `data:text/javascript,Object.defineProperty(process,"platform",{value:"${platform}"})`;
  const args = ['--import', preload, 'dist/main.js', ...command.split(' '), '-c', path];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  t.is(status, 1);
  return stderr;
}

for (const command of ['server n0', 'worker --queue q --exec true']) {
  test(`the command "${command}" runs no services or commands on native Windows, and recommends WSL 2`, t => {
    const stderr = runOn(t, 'win32', command, { nodes, workloads: {} });
    t.regex(stderr, /^gossip-raft: .*native Windows.*WSL 2.*\n$/);
  });
}

test('a server on macOS refuses a name that differs from another only in case', t => {
  const configuration = { nodes: { ...nodes, N0: { host: 'localhost', port: 2 } } };
  t.regex(runOn(t, 'darwin', 'server N0', configuration), /n0 and N0 differ only in case/);
});
