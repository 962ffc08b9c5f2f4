import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { encodeRequest, encodeTransact } from '../../src/machines/runtime/command.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { InvalidTransactions } from '../../src/server/rpc/writes/validate-commands.ts';
import type { Case } from '../fixtures/cases.ts';
import { append, putKey, txn } from '../fixtures/commands.ts';
import { readTransactions } from '../fixtures/read-transactions.ts';
import { createProcessUnit } from '../fixtures/service-cluster.ts';

const template = { queue: 'q', type: 't', group: '', payload: encodeUtf8('"ü"') };
const job = (fields: object) => ({
  op: 'jobs.add',
  jobs: [{ ...template, delayMs: 0, startsAtMs: 0, ...fields }],
});
const schedule = (fields: object) => ({
  op: 'schedules.put',
  id: 's',
  timing: { type: 'every', everyMs: 1000 },
  missed: 'one',
  overlap: 'skip',
  ...template,
  ...fields,
});
const cron = (pattern: string, timezone = 'UTC') =>
  schedule({ timing: { type: 'cron', pattern, timezone } });
const settle = (fields: object) => ({
  op: 'jobs.settle',
  words: [{ id: 'a', token: 1, ...fields }],
});
const configure = (queue: string, settings: object) => ({
  op: 'jobs.configure',
  queue,
  settings,
  unset: [],
});
const bullJob = (fields: object) => ({
  ...{ queue: 'q', name: 'n', data: '{}', options: '{}', timestampMs: 0, attempts: 1 },
  ...{ delayMs: 0, priority: 0, isLifo: false, hasChildren: false, ...fields },
});
const stage = (fields: object) => ({
  ...{ op: 'bullmq.stage', queue: 'q', id: 'flow', index: 0 },
  jobs: [bullJob(fields)],
});
const deploy = (fields: object) => ({
  op: 'services.deploy',
  name: 'shop',
  source: '',
  by: '',
  units: [createProcessUnit('web', fields)],
});
const service = (fields: object, driver = 'process') =>
  deploy({
    driver,
    content: JSON.stringify({ services: [{ name: 'web', command: ['x'], ...fields }] }),
  });
const mount = (source: string, target: string) =>
  service({ image: 'x', mounts: [{ kind: 'folder', source, target, isReadOnly: true }] }, 'docker');
const nestedAppend = (depth: number) =>
  append('b', 1, `[${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}]`);

/** An operation, and a part of the message that must reject it. */
const invalidCases: readonly (readonly [object, string])[] = [
  [append('b', 1, '{"a":{}}'), 'data is not an array'],
  [append('b', 1, '[{a:1}]'), 'data is not valid UTF-8 JSON: error at byte 2'],
  [append('b', 2, '[{},1]'), 'data[1]'],
  [append('b', 2, '[{}]'), 'count is 2'],
  [nestedAppend(101), '101 nested'],
  [{ ...putKey('k', 'v'), type: 'a\r\nb: c' }, 'type is "a'],
  [{ op: 'keys.acquire', lock: 'x'.repeat(257), holder: 'me', ttlMs: 1 }, 'lock has 257'],
  [job({ payload: 'text' }), 'jobs[0].payload'],
  [job({ queue: 'a/b' }), 'jobs[0].queue'],
  [job({ type: '..' }), 'jobs[0].type'],
  [job({ group: '\n' }), 'jobs[0].group'],
  [job({ name: 'events' }), 'jobs[0].name'],
  [job({ startsAtMs: 9e15 }), 'startsAtMs'],
  [job({ rules: { backoff: { kind: 'fixed', ms: 2, maxMs: 1 } } }), 'backoff.maxMs'],
  [settle({ type: 'complete', result: '' }), 'words[0].result'],
  [settle({ type: 'heartbeat', progress: '50%' }), 'words[0].progress'],
  [{ op: 'jobs.finish', id: 'a', token: 1, result: '"\xff"' }, '].result'],
  [{ op: 'jobs.claim', takers: [{ id: 'a', worker: '\n', queues: [], max: 1 }] }, 'worker'],
  [configure('a/b', { isPaused: true }), '].queue'],
  [configure('q', { keep: { done: 2e6, dead: 0, cancelled: 0, expired: 0 } }), 'keep.done'],
  [schedule({ id: '.' }), '].id'],
  [schedule({ payload: '{' }), '].payload'],
  [schedule({ timing: { type: 'every', everyMs: 999 } }), 'timing.everyMs'],
  [cron('daily'), 'timing.pattern'],
  [cron('* * * * *', 'Mars/Olympus'), 'timing.timezone'],
  [{ op: 'bullmq.add', atMs: 0, isFlow: false, jobs: [bullJob({ options: '{,}' })] }, '].options'],
  [stage({ data: '{' }), '].data is not'],
  [stage({ queue: 'c/d' }), 'queue is "c/d"'],
  [{ ...deploy({}), name: '../x' }, 'name is "../x"'],
  [deploy({ content: 'services:' }), 'content is not'],
  [deploy({ content: '{}' }), 'content.services is invalid'],
  [deploy({ services: ['web', 'db'] }), 'must define each'],
  [service({ name: 'other' }), 'services[0].name'],
  [service({ after: [{ service: 'web', is: 'started' }] }), 'cycle'],
  [service({ ports: Array.from({ length: 2000 }, () => 80) }), '2000 ports'],
  [service({ stopSignal: 'SIGNONE' }), 'stopSignal'],
  [service({ environment: Object.fromEntries([['PATH', '.']]) }), 'environment.PATH'],
  [service({ workingFolder: '../x' }), 'workingFolder'],
  [service({}, 'docker'), 'image'],
  [mount('/data/../etc', '/data'), 'mounts[0].source'],
  [mount('/data', 'data'), 'mounts[0].target'],
  [{ op: 'keys.limit', setsMax: 1, bytesMax: 1, ageMs: 0 }, 'keys.limit'],
  [{ op: 'jobs.limit', bytesMax: 0 }, 'jobs.limit'],
  [{ op: 'leases.expire', leases: [] }, 'leases.expire'],
  [{ op: 'schedules.fire', id: 's', slotsMs: [], throughMs: 9e15 }, 'schedules.fire'],
  [{ op: 'services.renew', nodes: [], leader: 'n0' }, 'services.renew'],
];
const validOperations = [
  nestedAppend(100),
  job({}),
  schedule({}),
  cron('0 8 * * MON', 'Europe/Rome'),
  settle({ type: 'complete' }),
  configure('a/b', {}),
  stage({}),
  service({}),
  mount('/data', '/data'),
];

const request = (operation: object, branch = 'success'): Buffer =>
  encodeRequest({
    idempotency: undefined,
    transaction: { ...txn(), [branch]: [operation as Operation] },
  });
const command = (...requests: Buffer[]): Buffer =>
  encodeTransact(
    { session: 1, ackedBelow: 0 },
    requests.map((request, sequence) => ({ sequence, request })),
  );
const validRequest = request(putKey('k', 'v'));

function refusalOf(...commands: Buffer[]) {
  try {
    readTransactions(commands);
    return undefined;
  } catch (error) {
    assert(error instanceof InvalidTransactions, String(error));
    return error.refusal;
  }
}

export const validationCases: readonly Case[] = [
  ...invalidCases.map(([operation, text]) => ({
    title: `request validation rejects only transactions with an invalid operation in their success or failure branch: ${text}`,
    run: () => {
      const refusal = refusalOf(
        command(validRequest, request(operation)),
        command(validRequest, request(operation, 'failure')),
      );
      assert.deepEqual(refusal?.transactions, [1, 3]);
      const [first = '', second = ''] = refusal?.violations ?? [];
      assert(first.startsWith('success[0].') && first.includes(text), first);
      assert.equal(second, first.replace('success', 'failure'));
    },
  })),
  {
    title: 'request validation accepts operations that are exactly at the limits',
    run: () =>
      assert.equal(refusalOf(command(...validOperations.map(one => request(one)))), undefined),
  },
  {
    title:
      'request validation rejects an undecodable transaction and accepts the others in its batch',
    run: () => {
      const unknownOperation = Buffer.of(0, 0, 1, 127, 0);
      assert.deepEqual(
        refusalOf(command(validRequest), command(validRequest, unknownOperation, validRequest))
          ?.transactions,
        [2],
      );
    },
  },
];
