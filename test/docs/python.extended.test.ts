import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { promisify } from 'node:util';
import { Queue } from '../../src/sdk/jobs/index.ts';
import { startCluster } from '../../src/testing/index.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { captureAll, readCodeBlocks, readPage } from './pages.ts';

const guide = 'docs/guides/python.md';
const program = captureAll(readPage(guide), /^```python\n(.*?)^```$/gms).join('\n');

testUnless(missingProgram('python3'))(
  "the Python guide's program handles each order once, also when its first gateway is down",
  async t => {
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

/** Prints the consumer's requests. An order arrives before its third wait, and it stops at the fifth. */
const observeConsumer = `
send, waits = call, 0
def call(path, body=None, with_key=True):
    global waits
    print(path.split("?")[0].split("/")[-1], end=" ")
    if path.endswith("wait"):
        waits += 1
        body = {**body, "waitMs": 50}
        if waits == 2: send("/put_all?stream=other", [{}])
        if waits == 3: send("/put_all?stream=sales/eve", [{}])
        if waits == 5: sys.exit()
    return send(path, body, with_key)
consume_forever()
`;

testUnless(missingProgram('python3'))(
  "the Python guide's program stays with a gateway that answers, and writes nothing while it is idle",
  async t => {
    const cluster = await startCluster();
    t.teardown(() => cluster.stop());
    let failureCount = 0;
    const broken = createServer(socket => {
      failureCount += 1;
      socket.destroy();
    }).listen(0, '127.0.0.1');
    t.teardown(() => broken.close());
    await once(broken, 'listening');
    const brokenUrl = `http://127.0.0.1:${(broken.address() as AddressInfo).port}`;
    const args = ['-c', program + observeConsumer, brokenUrl, ...cluster.endpoints];
    const { stdout } = await promisify(execFile)('python3', args);
    t.is(
      stdout.split('\n').at(-1),
      'txn entries consumers txn wait wait wait txn entries consumers txn wait wait ',
    );
    t.is(failureCount, 1);
  },
);
