import test from 'ava';
import { OnDemandThread } from '../../../src/common/platform/on-demand-thread.ts';
import { Thread, ThreadTimeoutError } from '../../../src/common/platform/thread.ts';
import type { SampleRequest } from './sample-thread.ts';

const file = new URL('./sample-thread.js', import.meta.url);
const timeoutMs = 120_000;

test('each request gets its own reply, in any order and beside foreign messages', async t => {
  const events: number[] = [];
  const onEvent = (event: number) => events.push(event);
  const thread = new Thread<SampleRequest, number, number>(file, { timeoutMs, onEvent });
  thread.post(1);
  t.deepEqual(await Promise.all([50, 0, 20].map(ms => thread.request(ms))), [50, 0, 20]);
  t.deepEqual(events, [1, 50, 0, 20]);
  await thread.stop();
  t.regex((await thread.exited).message, /exited with code 0/);
});

for (const [request, message] of [
  ['exit silently', /exited with code 0/],
  ['throw', /a bug/],
] as const) {
  test(`waiting and later requests fail if the thread is told to ${request}`, async t => {
    const thread = new OnDemandThread<SampleRequest, number>(() => file, timeoutMs);
    const requests = [thread.request(timeoutMs), thread.request(request)];
    await Promise.all(requests.map(reply => t.throwsAsync(reply, { any: true, message })));
    await t.throwsAsync(thread.request(0), { any: true, message });
  });
}

test('a thread that hangs is terminated at its time limit', async t => {
  const thread = new Thread<SampleRequest, number>(file, { timeoutMs: 500 });
  await t.throwsAsync(thread.request('hang'), { instanceOf: ThreadTimeoutError });
  t.true((await thread.exited) instanceof ThreadTimeoutError);
});
