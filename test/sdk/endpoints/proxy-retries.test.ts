import test from 'ava';
import { replaceSystem } from '../../../src/common/platform/system.ts';
import { recordGateway, toProxyError } from '../../../src/sdk/http/proxy-error.ts';
import type { Endpoints } from '../../../src/sdk/session/attempt.ts';
import { sendWithRetries } from '../../../src/sdk/session/retry.ts';

const url = 'http://proxy.invalid';

test('a write that a proxy refuses is retried only while there is time for the response', async t => {
  recordGateway(url);
  const write = async (): Promise<void> => {
    const deadlineMs = performance.now() + 5000;
    let remainingMs = 0;
    const sending = sendWithRetries({ endpointCount: 1 } as Endpoints, {
      send(_, { timeoutMs }) {
        remainingMs = timeoutMs;
        return Promise.reject(toProxyError(404, '', { url }));
      },
      onRetry: () => t.true(remainingMs > 900, `a retry with ${remainingMs} ms left`),
      isWrite: true,
      isRepeatable: true,
      idempotencyKey: 'once',
      signal: new AbortController().signal,
      deadlineMs,
      latestDeadlineMs: deadlineMs,
    });
    t.like(await t.throwsAsync(sending), { code: 'serverUnreachable', outcome: 'rejected' });
  };
  await Promise.all(Array.from({ length: 20 }, write));
});

test.serial(
  'a read that a proxy refuses is retried in the last second before its deadline',
  async t => {
    let nowMs = 0;
    t.teardown(replaceSystem({ now: () => nowMs }));
    const reading = sendWithRetries({ endpointCount: 1 } as Endpoints, {
      send() {
        if (nowMs > 0) return Promise.resolve('value');
        nowMs = 4100;
        return Promise.reject(toProxyError(429, '', { url }));
      },
      onRetry: () => undefined,
      isWrite: false,
      isRepeatable: true,
      idempotencyKey: undefined,
      signal: new AbortController().signal,
      deadlineMs: 5000,
      latestDeadlineMs: 5000,
    });
    t.is(await reading, 'value');
  },
);
