import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { build } from 'esbuild';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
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

testUnless(missingProgram('deno'))('the socket works on Deno', t =>
  checkProgram(t, 'deno', 'run', '--allow-all', program),
);

// Bun replaces `ws` with a module of its own, whose sockets would keep the process alive.
testUnless(missingProgram('bun'))('the SDK works on Bun with plain requests', t =>
  withGateway(async ({ url }) => {
    t.deepEqual(await run('bun', [program, url]), { stdout: '100\n', stderr: '' });
  }),
);
