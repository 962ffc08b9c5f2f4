import { once } from 'node:events';
import type { Worker as Thread } from 'node:worker_threads';
import test from 'ava';
import { openRenewalChannel } from '../../../src/sdk/jobs/renewal/renewal-thread.ts';

test('closing the last channel lets a starting renewal thread exit instead of terminating it', async t => {
  const started = once(process, 'worker') as Promise<[Thread]>;
  const channel = openRenewalChannel(
    { type: 'http', urls: ['http://127.0.0.1:1'] },
    { onMessage: () => undefined, onFailure: cause => t.fail(String(cause)) },
  );
  const [thread] = await started;
  const [[code]] = await Promise.all([once(thread, 'exit'), channel.close()]);
  t.is(code, 0);
});
