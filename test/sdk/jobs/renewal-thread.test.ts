import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import threads, { type Worker as Thread } from 'node:worker_threads';
import test from 'ava';
import { Worker } from '../../../src/sdk/jobs/index.ts';
import { openRenewalChannel } from '../../../src/sdk/jobs/renewal/renewal-thread.ts';
import { until } from '../../fixtures/until.ts';
import { withMockGateway } from './mock-gateway.ts';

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

test.serial('a worker claims no job before the renewal thread is ready', async t => {
  const events: string[] = [];
  const { MessageChannel } = threads;
  const setChannel = (replacement: typeof MessageChannel): void => {
    threads.MessageChannel = replacement;
    syncBuiltinESMExports();
  };
  setChannel(
    new Proxy(MessageChannel, {
      construct() {
        setChannel(MessageChannel);
        const channel = new MessageChannel();
        channel.port1.once('message', () => events.push('ready'));
        return channel;
      },
    }),
  );
  await withMockGateway(
    (_, response) => {
      events.push('claim');
      response.writeHead(200, { 'content-type': 'application/json' }).end('{"jobs":[]}');
    },
    async url => {
      const worker = new Worker(url, 'q', () => undefined);
      await until('a claim', () => events.includes('claim'));
      await worker.close();
    },
  );
  t.deepEqual(events.slice(0, 2), ['ready', 'claim']);
});
