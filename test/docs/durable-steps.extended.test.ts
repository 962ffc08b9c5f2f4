import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import test from 'ava';
import { startCluster } from '../../src/testing/index.ts';
import { captureAll, readPage } from './pages.ts';

test('the programs of the guide to durable steps print what it says', async t => {
  const cluster = await startCluster({ servers: 1 });
  t.teardown(() => cluster.stop());
  const outputs: string[] = [];
  for (const code of captureAll(
    readPage('docs/guides/durable-steps.md'),
    /^```js\n(.*?)^```$/gms,
  )) {
    const program = code.replace('http://127.0.0.1:8000', cluster.endpoints[0] ?? '');
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [
      '--input-type=module',
      '--eval',
      program,
    ]);
    outputs.push(stdout.replace(/j-\d+/, 'ID') + stderr);
  }
  t.deepEqual(outputs, ['shipped ID, approved by ada\n', '200, dead, 400\n', 'charged\n']);
});
