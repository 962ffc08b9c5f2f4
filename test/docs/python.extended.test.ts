import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Queue } from '../../src/sdk/jobs/index.ts';
import { startCluster } from '../../src/testing/index.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { captureAll, readCodeBlocks, readPage } from './pages.ts';

const guide = 'docs/guides/python.md';

testUnless(missingProgram('python3'))(
  "the Python guide's program handles each order once, also when its first gateway is down",
  async t => {
    const program = captureAll(readPage(guide), /^```python\n(.*?)^```$/gms).join('\n');
    const [, output] = readCodeBlocks(guide, 'Run it');
    const cluster = await startCluster();
    t.teardown(() => cluster.stop());
    const run = () => promisify(execFile)('python3', ['-c', program, ...cluster.endpoints]);

    t.deepEqual(await run(), { stdout: output, stderr: '' });
    await cluster.kill('n0');
    t.deepEqual(await run(), { stdout: output, stderr: '' });

    const queue = new Queue(cluster.endpoints[1] ?? '', 'invoices');
    t.teardown(() => queue.close());
    t.like(await queue.counts(), { done: 4, ready: 0, claimed: 0 });
  },
);
