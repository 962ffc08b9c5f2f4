import test from 'ava';
import type { InjectedRequest } from '../../fixtures/inject-request.ts';
import { bodyMaxBytes, InMemoryGateway } from '../in-memory-gateway.ts';

/* Invalid job requests must return a descriptive error and change nothing. */

type InvalidCase = readonly [
  what: string,
  asked: Partial<InjectedRequest>,
  answer: string,
  detail: RegExp,
];

const yearMs = 366 * 24 * 60 * 60 * 1000;
const long = 'x'.repeat(10_000);
const json = { 'content-type': 'application/json' };
const ndjson = { 'content-type': 'application/x-ndjson' };
const text = (
  body: string | Uint8Array,
  headers: Record<string, string> = json,
): Partial<InjectedRequest> => ({ body, headers });
const job = (fields: object): Partial<InjectedRequest> => ({ body: { payload: 1, ...fields } });
const post = (path: string, body: object): Partial<InjectedRequest> => ({
  path: `/v1/jobs/${path}`,
  body,
});
const claim = (fields: object) => post('claim', { worker: 'w', ...fields });
const get = (path: string): Partial<InjectedRequest> => ({ method: 'GET', path });
const deepJson = '['.repeat(100_000) + ']'.repeat(100_000);

const addCases: readonly InvalidCase[] = [
  ['a NaN priority', text('{"payload":1,"priority":NaN}'), '400 badJson', /not JSON/],
  ['a string priority', job({ priority: 'high' }), '422 wrongShape', /"priority".*0 to 1000/],
  ['a priority below 0', job({ priority: -1 }), '422 wrongShape', /"priority" is -1/],
  ['a priority above 1000', job({ priority: 1001 }), '422 wrongShape', /"priority" is 1001/],
  ['a fractional priority', job({ priority: 0.5 }), '422 wrongShape', /an integer/],
  ['a delay of -1', job({ delayMs: -1 }), '422 wrongShape', /"delayMs" is -1/],
  ['a delay beyond a year', job({ delayMs: yearMs + 1 }), '422 wrongShape', /to 31622400000/],
  ['an unparsable date', job({ runAt: 'tomorrow' }), '422 wrongShape', /"runAt".*time zone/],
  ['an impossible date', job({ runAt: '2027-02-31T25:00:00Z' }), '422 wrongShape', /"runAt"/],
  ['a date without a zone', job({ runAt: '2027-01-31T08:00:00' }), '422 wrongShape', /time zone/],
  ['an out-of-range date', job({ runAt: 1e300 }), '422 wrongShape', /"runAt"/],
  [
    'a delay and a date',
    job({ delayMs: 1, runAt: 5 }),
    '422 wrongShape',
    /"runAt".*"delayMs" is also set/,
  ],
  ['no payload', { body: { queue: 'mail' } }, '422 wrongShape', /"payload" is missing/],
  ['a payload without a value', text('{"payload":}'), '400 badJson', /not JSON/],
  ['no body', text(''), '400 badJson', /empty/],
  ['a large payload', job({ payload: 'x'.repeat(2 ** 20) }), '413 tooLarge', /1048578.*1048576/],
  ['a large body', job({ payload: 'x'.repeat(bodyMaxBytes) }), '413 tooLarge', /4194304/],
  [
    'a payload in Latin-1',
    text(Buffer.from('{"payload":"\xfc"}', 'latin1')),
    '400 badBody',
    /UTF-8/,
  ],
  ['a deep payload', text(`{"payload":${deepJson}}`), '422 wrongShape', /deeper than 100/],
  [
    'a form',
    text('payload=1', { 'content-type': 'text/plain', 'sec-fetch-site': 'same-origin' }),
    '415 wrongContentType',
    /not JSON/,
  ],
  ['zero attempts', job({ maxAttempts: 0 }), '422 wrongShape', /"maxAttempts" is 0/],
  ['a zero lease', job({ leaseMs: 0 }), '422 wrongShape', /"leaseMs" is 0/],
  ['an unknown backoff', job({ backoff: { kind: 'linear' } }), '422 wrongShape', /"backoff.kind"/],
  [
    'a maximum backoff below the initial delay',
    job({ backoff: { ms: 10, maxMs: 5 } }),
    '422 wrongShape',
    /"backoff.maxMs" is 5, which is less/,
  ],
  ['a misspelt field', job({ prority: 1 }), '422 wrongShape', /did you mean "priority"/],
  ['a group without a name', job({ group: '' }), '422 wrongShape', /"group" is empty/],
  ['an unknown parent', job({ after: ['nobody'] }), '409 parentNotFound', /^the job depends/],
  [
    'a job that depends on itself',
    job({ id: 'me', after: ['me'] }),
    '409 parentNotFound',
    /^the job depends/,
  ],
  [
    'a parent later in the batch',
    {
      body: [
        { payload: 1, after: ['b'] },
        { payload: 1, id: 'b' },
      ],
    },
    '409 parentNotFound',
    /^job 0 /,
  ],
  [
    'too many parents',
    job({ after: Array.from({ length: 1001 }, () => 'kept') }),
    '422 wrongShape',
    /at most 1000 ids/,
  ],
  [
    'both parents and a date',
    job({ after: ['kept'], runAt: 5 }),
    '422 wrongShape',
    /"after".*a delay or a date/,
  ],
  ['ifDead without parents', job({ ifDead: 'run' }), '422 wrongShape', /"ifDead"/],
  ['a slash in an id', job({ id: 'a/b' }), '422 wrongShape', /"id".*slash/],
  ['a dot segment as the id', job({ id: '..' }), '422 wrongShape', /"id"/],
  ['a line break in an id', job({ id: 'a\nb' }), '422 wrongShape', /control character/],
  ['a long id', job({ id: long }), '422 wrongShape', /at most 128 bytes/],
  [
    'an id in the generated format',
    job({ id: 'j-17' }),
    '422 reservedId',
    /reserved by the cluster/,
  ],
  ['an id that is a route', job({ id: 'events' }), '422 reservedId', /reserved by the cluster/],
  ['an unpaired surrogate', job({ id: '\ud800' }), '422 wrongShape', /unpaired surrogate/],
  ['an empty queue name', job({ queue: '' }), '422 wrongShape', /"queue" is empty/],
  ['a slash in a queue', job({ queue: 'a/b' }), '422 wrongShape', /"queue".*slash/],
  ['a queue named __proto__', job({ queue: '__proto__' }), '422 wrongShape', /"queue"/],
  ['a field named __proto__', text('{"payload":1,"__proto__":1}'), '422 wrongShape', /__proto__/],
  ['a long queue name', job({ queue: long }), '422 wrongShape', /at most 100 bytes/],
  ['an empty array', text('[]'), '422 wrongShape', /empty/],
  ['a number', text('5'), '422 wrongShape', /the body is 5/],
  ['null in an array', text('[{"payload":1},null]'), '422 wrongShape', /^job 1 \(counted from 0\)/],
  [
    'one bad job among many',
    { body: [{ payload: 1 }, { payload: 2, priority: 7000 }] },
    '422 wrongShape',
    /^"priority" of job 1 \(counted from 0\) is 7000/,
  ],
  [
    'one reserved id among many',
    { body: [{ payload: 1 }, { payload: 2, id: 'j-1' }] },
    '422 reservedId',
    /^"id" of job 1 /,
  ],
  ['a bad line', text('{"payload":1}\n{"payload"\n', ndjson), '400 badJson', /^line 2: /],
  ['two jobs on a line', text('{"payload":1} {"payload":2}', ndjson), '400 badJson', /^line 1: /],
  [
    'too many jobs',
    { body: Array.from({ length: 10_001 }, () => ({ payload: 1 })) },
    '422 wrongShape',
    /at most 10000 jobs/,
  ],
];

const workerCases: readonly InvalidCase[] = [
  ['no worker name', post('claim', { queues: ['a'] }), '422 wrongShape', /"worker" is missing/],
  ['a claim of 0 jobs', claim({ max: 0 }), '422 wrongShape', /"max" is 0.*1 to 1000/],
  ['a claim of 1,001 jobs', claim({ max: 1001 }), '422 wrongShape', /"max" is 1001/],
  ['a claim without queues', claim({ queues: [] }), '422 wrongShape', /"queues".*empty/],
  ['a wait of -1', claim({ waitMs: -1 }), '422 wrongShape', /"waitMs" is -1/],
  ['a wait over the limit', claim({ waitMs: 60_001 }), '422 wrongShape', /"waitMs".*60000/],
  ['a string token', post('kept/complete', { token: '7' }), '422 wrongShape', /"token"/],
  ['a token of 2^53', post('kept/complete', { token: 2 ** 53 }), '422 wrongShape', /"token"/],
  ['a token of another job', post('kept/complete', { token: 1 }), '409 staleToken', /"kept"/],
  ['no token', post('kept/heartbeat', {}), '422 wrongShape', /"token" is missing/],
  ['a failure without an error', post('kept/fail', { token: 1 }), '422 wrongShape', /"error"/],
  ['a long error', post('kept/fail', { token: 1, error: long }), '422 wrongShape', /4096 bytes/],
  [
    'a retry delay without a retry',
    post('kept/fail', { token: 1, error: 'no', retry: false, delayMs: 5 }),
    '422 wrongShape',
    /"delayMs".*"retry" is false/,
  ],
  [
    'a large result',
    post('kept/complete', { token: 1, result: 'x'.repeat(1_100_000) }),
    '413 tooLarge',
    /"result" has 1100002 bytes; the limit is 1048576/,
  ],
  ['an unknown job', post('nobody/complete', { token: 1 }), '404 jobNotFound', /"nobody"/],
  ['reading an unknown job', get('/v1/jobs/nobody'), '404 jobNotFound', /"nobody"/],
  ['path traversal in the id', get('/v1/jobs/%2e%2e%2f'), '404 jobNotFound', /"..\/"/],
  ['invalid UTF-8 in the id', get('/v1/jobs/%ff'), '400 badParameter', /UTF-8/],
  [
    'promoting a ready job',
    { method: 'POST', path: '/v1/jobs/kept/promote' },
    '409 wrongState',
    /ready/,
  ],
  ['an unknown state', get('/v1/jobs?state=lost'), '400 badParameter', /"state"/],
  ['an invalid cursor', get('/v1/jobs?cursor=1.x'), '400 badParameter', /"cursor"/],
  ['a non-numeric wait', get('/v1/jobs/kept?wait=long'), '400 badParameter', /"wait"/],
  ['a non-numeric revision', get('/v1/jobs/events?after=now'), '400 badParameter', /"after"/],
  [
    'an unknown action',
    post('settle', { jobs: [{ id: 'kept', token: 1, action: 'finish' }] }),
    '422 wrongShape',
    /"jobs.0.action" is "finish"/,
  ],
  [
    'one invalid action in a batch',
    post('settle', {
      jobs: [
        { id: 'kept', token: 1, action: 'release' },
        { token: 1, action: 'release' },
      ],
    }),
    '422 wrongShape',
    /"jobs.1.id" is missing/,
  ],
  [
    'a bulk retry of completed jobs',
    post('bulk', { action: 'retry', queue: 'a', state: 'done' }),
    '422 wrongShape',
    /"state" is "done".*dead, cancelled, expired/,
  ],
];

const configure = (body: object, queue = 'mail'): Partial<InjectedRequest> => ({
  method: 'PATCH',
  path: `/v1/queues/${queue}`,
  body,
});
const schedule = (fields: object, id = 'nightly'): Partial<InjectedRequest> => ({
  method: 'PUT',
  path: `/v1/schedules/${id}`,
  body: { payload: 1, cron: '0 0 * * *', ...fields },
});

const settingsCases: readonly InvalidCase[] = [
  ['no setting', configure({}), '422 wrongShape', /the body/],
  ['an unknown setting', configure({ pause: true }), '422 wrongShape', /did you mean "paused"/],
  ['a non-boolean paused', configure({ paused: 'yes' }), '422 wrongShape', /true or false/],
  ['zero concurrency', configure({ concurrency: 0 }), '422 wrongShape', /"concurrency" is 0/],
  [
    'no rate period',
    configure({ rate: { count: 5 } }),
    '422 wrongShape',
    /"rate.perMs" is missing/,
  ],
  ['a zero rate', configure({ rate: { count: 0, perMs: 5 } }), '422 wrongShape', /"rate.count"/],
  ['an unknown default', configure({ defaults: { id: 'x' } }), '422 wrongShape', /field "id"/],
  [
    'excessive retention',
    configure({ keep: { done: 1e9 } }),
    '422 wrongShape',
    /"keep.done".*1000000/,
  ],
  [
    'a dot segment as the queue',
    configure({ paused: true }, '%2e%2e'),
    '400 badParameter',
    /the queue in the path/,
  ],
  ['an invalid cron pattern', schedule({ cron: 'daily' }), '422 wrongShape', /"cron" is "daily"/],
  ['minute 61', schedule({ cron: '61 * * * *' }), '422 wrongShape', /"cron"/],
  ['February 30', schedule({ cron: '0 0 30 2 *' }), '422 wrongShape', /future occurrence/],
  ['a ? in the cron pattern', schedule({ cron: '? * * * *' }), '422 wrongShape', /"cron"/],
  [
    'an unknown time zone',
    schedule({ timezone: 'Mars/Base' }),
    '422 wrongShape',
    /"timezone".*Europe/,
  ],
  ['cron and everyMs', schedule({ everyMs: 5000 }), '422 wrongShape', /either "cron" or "everyMs"/],
  [
    'no cron or everyMs',
    schedule({ cron: undefined }),
    '422 wrongShape',
    /either "cron" or "everyMs"/,
  ],
  [
    'an interval below the minimum',
    schedule({ cron: undefined, everyMs: 1 }),
    '422 wrongShape',
    /"everyMs" is 1.*1000/,
  ],
  ['an unknown schedule', get('/v1/schedules/none'), '404 scheduleNotFound', /"none"/],
  [
    'an unknown schedule to remove',
    { method: 'DELETE', path: '/v1/schedules/none' },
    '404 scheduleNotFound',
    /"none"/,
  ],
];

const tables = {
  'Adding jobs': addCases,
  Working: workerCases,
  'Queues and schedules': settingsCases,
};
for (const [label, table] of Object.entries(tables)) {
  test(`invalid HTTP requests get a descriptive error and leave jobs and queues unchanged (category: ${label})`, async t => {
    const app = new InMemoryGateway();
    await app.post('/v1/jobs', { id: 'kept', payload: 1 });
    const readState = async () =>
      (await app.get('/v1/jobs')).text + (await app.get('/v1/queues')).text;
    const before = await readState();
    for (const [label, request, expected, detail] of table) {
      const { status, body } = await app.request({ method: 'POST', path: '/v1/jobs', ...request });
      t.is(`${status} ${body['code']}`, expected, `${label}: ${body['detail']}`);
      t.like(body, { status, outcome: 'rejected' }, label);
      t.regex(String(body['detail']), detail, label);
      t.true(String(body['hint']).length > 5, label);
    }
    t.is(await readState(), before);
    t.deepEqual(app.errors, []);
  });
}

test('a job is accepted with a runAt date before 1970, a non-ASCII ID and a null payload', async t => {
  const app = new InMemoryGateway();
  const past = { runAt: '1960-01-01T00:00:00+01:00' };
  t.like(await app.request({ method: 'POST', path: '/v1/jobs', ...job(past) }), {
    status: 201,
    body: { state: 'ready' },
  });
  const names = { id: 'Auftrag 7 (früh)', queue: 'e-mail.de' };
  t.is((await app.post('/v1/jobs', { payload: null, ...names })).status, 201);
  const { body } = await app.get(`/v1/jobs/${encodeURIComponent(names.id)}`);
  t.like(body, { ...names, payload: null });
});
