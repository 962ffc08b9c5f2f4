import test from 'ava';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { ReadThrottle, withReadThrottle } from '../../../src/storage/fs/read-throttle.ts';
import { checkRunningLog } from './scrub-checks.ts';

test('the integrity check of an open write-ahead log reports bit flips, but not a Raft log truncation or bytes after the last record', async t => {
  t.is(await checkRunningLog(), undefined);
});

test('withReadThrottle delays file reads so that they stay within the configured bytes per second', async t => {
  let waitedMs = 0;
  const throttle = new ReadThrottle(100_000, ms => {
    waitedMs += ms;
    return Promise.resolve();
  });
  const file = await withReadThrottle(nodeFileSystem, throttle).openToRead('package-lock.json');
  const sizeBytes = await file.sizeBytes();
  for (let offset = 0; offset < sizeBytes; offset += 5000) {
    await file.read(Buffer.alloc(5000), offset);
  }
  await file.close();
  t.true(waitedMs >= sizeBytes / 100 - 20, `${waitedMs} ms for ${sizeBytes} bytes`);
});
