import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { build } from 'esbuild';
import { withGateway } from './call-gateway.ts';

const run = promisify(execFile);
const program = 'dist/test/fixtures/socket-program.js';

/** Checks that the program gets its result, ends by itself, and has used the socket. */
const checkProgram = (t: ExecutionContext, command: string, ...args: string[]): Promise<void> =>
  withGateway(async ({ url, paths }) => {
    t.deepEqual(await run(command, [...args, url]), { stdout: '100\n', stderr: '' });
    t.true(paths.length < 50, `${paths.length} requests`);
  });

test.serial('an idle socket keeps no process alive', t =>
  checkProgram(t, process.execPath, program),
);

for (const format of ['esm', 'cjs'] as const) {
  test.serial(`the socket works in an esbuild bundle of the format ${format}`, async t => {
    const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-bundle-'));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const outfile = join(folder, format === 'esm' ? 'program.mjs' : 'program.cjs');
    await build({ entryPoints: [program], outfile, format, bundle: true, platform: 'node' });
    await checkProgram(t, process.execPath, outfile);
  });
}

for (const [variable, ...args] of [['BUN'], ['DENO', 'run', '--allow-all']] as const) {
  const command = process.env[variable];
  (command ? test.serial : test.skip)(`the socket works in the runtime that ${variable} names`, t =>
    checkProgram(t, command ?? '', ...args, program),
  );
}
