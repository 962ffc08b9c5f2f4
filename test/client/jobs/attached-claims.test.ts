import { EventEmitter } from 'node:events';
import test, { type ExecutionContext } from 'ava';
import { Attachments } from '../../../src/client/connection/attachments.ts';
import { type WorkListener, WorkStream } from '../../../src/client/connection/work-stream.ts';
import { JobClaims } from '../../../src/client/jobs/claims.ts';
import type { WorkRequest } from '../../../src/transport/generated/gossipraft/WorkRequest.ts';
import { until } from '../../fixtures/until.ts';

const request = { worker: 'w', queues: ['q'], max: 1, leaseMs: undefined };

/** Sends a claim with a write that the test ends, on a stream whose leader sent `streamKey`. */
async function claimWithWrite(t: ExecutionContext, streamKey: string) {
  const attachments = new Attachments();
  const calls: { readonly sent: WorkRequest[] }[] = [];
  const openWork = () => {
    const sent: WorkRequest[] = [];
    const call = Object.assign(new EventEmitter(), {
      cancel: () => undefined,
      write: (message: WorkRequest) => (message.want || message.settle) && sent.push(message),
    });
    setImmediate(() => {
      call.emit('data', { id: '', ended: null, streamKey });
      calls.push({ sent });
    });
    return call;
  };
  const ignore = (): void => undefined;
  const link = {
    directory: { register: ignore, unregister: ignore, identify: ignore },
    finder: { find: () => ({ openWork }) },
    pipeline: { leader: 'n0', attachments },
  };
  const claims = new JobClaims({
    openWork: (listener: WorkListener) => new WorkStream(link as never, listener),
  } as never);
  t.teardown(() => claims.close());
  const controller = new AbortController();
  const options = { waitMs: 60_000, signal: controller.signal };
  claims.claim(request, { ...options, signal: new AbortController().signal }).catch(ignore);
  await until('the stream', () => calls.length === 1);
  const sent = calls[0]?.sent ?? [];
  sent.length = 0;
  let endWrite = ignore;
  const write = () =>
    new Promise<void>(resolve => {
      endWrite = resolve;
    });
  const { claim, written } = claims.claimWithWrite(request, options, write);
  claim.catch(ignore);
  const end = (): Promise<void> => {
    endWrite();
    return written;
  };
  return { attachments, calls, sent, controller, end };
}

const listKinds = (sent: readonly WorkRequest[]) =>
  sent.map(({ want }) => (want ? 'claim' : 'stop'));

test('a claim travels once, in the message of its write', async t => {
  const { attachments, sent, end } = await claimWithWrite(t, 'key');
  t.like(attachments.take(false), [{ streamKey: 'key' }]);
  await end();
  t.deepEqual([attachments.take(false), sent], [[], []]);
});

test('a claim announces its write to a leader that accepts no attached requests', async t => {
  const { attachments, sent } = await claimWithWrite(t, '');
  t.deepEqual(attachments.take(false), []);
  t.like(sent, [{ settleFollows: true }]);
});

test('a claim uses its own stream if its write ends unsent or is split into chunks', async t => {
  const unsent = await claimWithWrite(t, 'key');
  await unsent.end();
  const chunked = await claimWithWrite(t, 'key');
  t.deepEqual(chunked.attachments.take(true), []);
  t.deepEqual([listKinds(unsent.sent), listKinds(chunked.sent)], [['claim'], ['claim']]);
});

test('a claim whose write may be lost is resent on a new stream', async t => {
  const { attachments, calls, sent } = await claimWithWrite(t, 'key');
  attachments.take(false);
  attachments.onDisconnect(undefined);
  await until('a new stream', () => calls.length === 2);
  t.deepEqual([sent, listKinds(calls[1]?.sent ?? [])], [[], ['claim', 'claim']]);
});

test('a request to stop waiting is repeated after the write, whose claim it may have overtaken', async t => {
  const { attachments, sent, controller, end } = await claimWithWrite(t, 'key');
  attachments.take(false);
  controller.abort();
  await end();
  t.deepEqual(listKinds(sent), ['stop', 'stop']);
});
