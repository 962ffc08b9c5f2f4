import test from 'ava';
import {
  FlowProducer,
  JobEnded,
  Queue,
  QueueEvents,
  RetryError,
  Worker,
} from '../../../src/sdk/jobs/index.ts';
import { withMockGateway } from './mock-gateway.ts';

type InvalidCalls = readonly (readonly [() => unknown, RegExp])[];

const untyped = (value: unknown): never => value as never;
const handler = (): number => 1;

function testRejected(
  title: string,
  code: string,
  list: (url: string, queue: Queue) => InvalidCalls,
): void {
  test(`the jobs SDK rejects ${title} with the error code ${code} before sending any request`, t =>
    withMockGateway(
      (_, response) => response.writeHead(400).end('unexpected request'),
      async url => {
        for (const [call, message] of list(url, new Queue(url, 'q'))) {
          await t.throwsAsync(async () => await call(), { code, message }, String(call));
        }
      },
    ));
}

testRejected('invalid constructor arguments', 'invalidArgument', url => [
  [() => new Queue('mail', untyped({ connection: {} })), /connect\(\)/],
  [() => new Queue(url, untyped(undefined)), /name is missing/],
  [() => new Queue(url, 'q', untyped({ requestTimeout: 1 })), /"requestTimeoutMs"/],
  [() => new Queue(url, 'q', { requestTimeoutMs: Number.NaN }), /milliseconds/],
  [() => new Queue(url, 'q', untyped({ defaultJobOptions: { id: 'a' } })), /"id"/],
  [() => new Queue(url, 'q', { defaultJobOptions: { maxAttempts: 0 } }), /maxAttempts/],
  [() => new QueueEvents(url, untyped(undefined)), /queue is missing/],
  [() => Reflect.construct(QueueEvents, [url, 'q', { lastEventId: 1 }]), /after=/],
  [() => new Worker(untyped(undefined), 'q', handler), /connect\(\)/],
  [() => new Worker(url, 'q', untyped('./processor.js')), /expected a function/],
  [() => new Worker(url, 'q', handler, untyped(5)), /expected an object/],
  [() => new Worker(url, 'q', handler, untyped({ limiter: {} })), /"limiter".*rate/],
  [() => new Worker(url, 'q', handler, untyped({ concurency: 1 })), /"concurrency"/],
  [() => new RetryError('later', untyped({ delay: 1 })), /"delayMs"/],
  [() => new JobEnded(untyped('timeout')), /timedOut/],
]);

testRejected(
  'invalid job IDs and invalid timeout options of Queue.finished()',
  'invalidArgument',
  (_, queue) => [
    ...(['get', 'finished', 'cancel', 'retry', 'promote', 'remove', 'logs'] as const).flatMap(
      method =>
        [undefined, '', '.', '..', { id: 'a' }].map(
          id => [() => queue[method](untyped(id)), /job ID/] as const,
        ),
    ),
    [() => queue.finished('a', untyped(1000)), /waitMs/],
    [() => queue.finished('a', untyped({ timeout: 1 })), /waitMs/],
    [() => queue.finished('a', { waitMs: Number.NaN }), /milliseconds/],
  ],
);

testRejected('a missing or misspelled selector', 'invalidArgument', (_, queue) => [
  [() => queue.clean(untyped(undefined)), /options/],
  [() => queue.clean(untyped({})), /state/],
  [() => queue.clean(untyped({ state: 'claimed' })), /state/],
  [() => queue.clean(untyped({ state: 'done', olderThan: 5 })), /"olderThanMs"/],
  [() => queue.clean({ state: 'done', olderThanMs: Number.NaN }), /olderThanMs/],
  [() => queue.clean({ state: 'done', limit: 0 }), /limit/],
  [() => queue.retryAll(untyped({})), /state/],
  [() => queue.promoteAll(untyped({ state: 'ready' })), /state/],
  [() => queue.list(untyped({ status: 'dead' })), /"state"/],
  [() => queue.list({ cursor: 'next' }), /cursor/],
  [() => queue.removeSchedule(untyped(undefined)), /id/],
  [() => queue.removeDeduplicationKey('..'), /id/],
]);

testRejected(
  'an undefined field that selects, guards or bounds',
  'invalidArgument',
  (url, queue) => {
    const job = { type: 'a', data: 1 };
    const template = 'group ttlMs timeoutMs';
    const own = `id after runAt delayMs ${template}`;
    const calls: readonly (readonly [names: string, call: (fields: object) => unknown])[] = [
      ['olderThanMs limit', fields => queue.clean({ state: 'ready', ...fields })],
      ['olderThanMs', fields => queue.retryAll({ state: 'dead', ...fields })],
      ['olderThanMs', fields => queue.promoteAll({ state: 'scheduled', ...fields })],
      ['state type', fields => queue.list(fields)],
      ['state type', fields => queue.jobs(fields).next()],
      ['from', fields => queue.retry('a', fields)],
      ['step', fields => queue.promote('a', fields)],
      ['waitMs', fields => queue.finished('a', fields)],
      [`deduplication ${own}`, fields => queue.add('a', 1, fields)],
      [
        'throttleMs debounceMs',
        fields => queue.add('a', 1, { deduplication: { id: 'a', ...fields } }),
      ],
      [`deduplication ${own}`, fields => queue.addBulk([{ ...job, ...fields }])],
      [`children ${own}`, fields => new FlowProducer(url).add({ queue: 'q', ...job, ...fields })],
      [template, fields => queue.schedule('a', { everyMs: 1000, ...job, ...fields })],
      [`delayMs ${template}`, fields => new Queue(url, 'q', { defaultJobOptions: fields })],
    ];
    return calls.flatMap(([names, call]) =>
      names
        .split(' ')
        .map(
          name => [() => call({ [name]: undefined }), new RegExp(`${name} is undefined`)] as const,
        ),
    );
  },
);

testRejected('invalid job options and queue settings', 'wrongShape', (url, queue) => [
  [() => new Worker(url, untyped(undefined), handler), /"queues"/],
  [() => queue.addBulk(untyped([{ type: 'a', data: 1, attempts: 1 }])), /"maxAttempts"/],
  [() => queue.schedule('a', untyped({ pattern: '* * * * *', type: 'a' })), /"cron"/],
  [() => queue.add('a', 1, untyped({ queue: 'other' })), /unknown option "queue"/],
  [() => queue.add('a', 1, untyped({ backoff: { type: 'custom' } })), /"kind"/],
  [() => queue.add('a', 1, untyped(3)), /expected an object/],
  [() => queue.add('a', 1, { runAt: new Date('soon') }), /valid date/],
  [() => queue.add('a', handler), /JSON value/],
  [() => queue.add('a', Promise.resolve(1)), /JSON value/],
  [() => queue.addBulk(untyped({})), /array/],
  [() => queue.addBulk(untyped([{ name: 'a', type: 'a', data: 1 }])), /jobs\.0.*"type"/],
  [() => queue.addBulk(untyped([{ type: 'a', payload: 1 }])), /"data"/],
  [() => queue.configure(untyped({ rate: { max: 1 } })), /"count"/],
  [() => queue.configure({ concurrency: Number.NaN }), /"concurrency"/],
]);
