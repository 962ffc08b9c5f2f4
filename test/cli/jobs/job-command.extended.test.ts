import test from 'ava';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';

/* The job, worker, queue and schedule commands of the CLI. */

const { request, getCluster } = sharedCluster(test);
const { start, run } = createCliRunner(getCluster);

test.serial('worker --exec runs a command for each job and reports its outcome', async t => {
  const handle =
    'case $JOB_TYPE in bad) echo "no $JOB_ATTEMPT" >&2; exit 3;; slow) sleep 60;; esac; cat';
  const worker = start('worker', '--queue', 'mail', '--exec', handle, '--concurrency', '2');
  const payload = '{"n":12345678901234567890}';
  const successResult = await run('job', 'add', 'mail', payload, '--wait');
  t.true(successResult.text.includes(`"payload":${payload}`), successResult.text);
  t.regex(successResult.text, /"state":"done"/);
  const failureResult = await run(
    'job',
    'add',
    'mail',
    '1',
    '--type',
    'bad',
    '--attempts',
    '1',
    '--wait',
  );
  t.regex(failureResult.text, /"state":"dead".*"error":"exit 3: no 1"/);
  const slowJobId = (await run('job', 'add', 'mail', '1', '--type', 'slow')).text.trim();
  await request('GET', `/v1/jobs/${slowJobId}`);
  await worker.waitForOutput(/attempt 1: exit 3/);
  t.is((await run('job', 'cancel', slowJobId)).code, 0);
  t.regex((await run('job', 'list', '--queue', 'mail')).text, /\tmail\tslow\tcancelled\t/);
  worker.child.kill('SIGTERM');
  t.is((await worker.ended()).code, 0);
});

for (const transport of ['--config', '--url']) {
  test.serial(`worker --exec with ${transport} passes numbers on as they are written`, async t => {
    const queue = `digits${transport}`;
    const payloads = ['{"id":1879023456789012345,"price":1.10}', '1.10', '5081e32', '[-0,1e999]'];
    const ids = [];
    // All but the first job arrive in the response to the previous one's result.
    for (const payload of payloads) ids.push((await run('job', 'add', queue, payload)).text.trim());
    const { url } = getCluster();
    const target = transport === '--url' ? ['--url', url] : [];
    const worker = start('worker', '--queue', queue, '--exec', 'cat', ...target);
    t.teardown(() => worker.child.kill());
    for (const [index, id] of ids.entries()) {
      const job = await (await fetch(`${url}/v1/jobs/${id}?wait=50`)).text();
      t.true(job.endsWith(`"result":${payloads[index]}}`), job);
    }
  });
}

test.serial(
  'the queue command pauses, configures and lists job queues, and the schedule command adds, lists and removes cron schedules',
  async t => {
    t.is((await run('queue', 'pause', 'post')).code, 0);
    t.regex((await run('queue', 'list')).text, /^post\tempty, paused$/m);
    t.regex((await run('queue', 'set', 'post', '{"concurrency":3}')).text, /"concurrency": 3/);
    const put = await run('schedule', 'put', 'daily', '{"cron":"0 8 * * *","payload":1}');
    t.regex(put.text, /^daily\tnext \d{4}-.*T08:00:00.000Z\tnever yet\n$/);
    t.is((await run('schedule', 'list')).text, put.text);
    t.is((await run('schedule', 'remove', 'daily')).code, 0);
  },
);

test.serial(
  'the job, queue and schedule commands exit with code 1 and a one-line error when an argument is invalid',
  async t => {
    const invalidCommands: readonly (readonly [RegExp, ...string[]])[] = [
      [/the payload is not valid JSON/, 'job', 'add', 'mail', '{'],
      [/integer from 0 to 1000/, 'job', 'add', 'mail', '1', '--priority', '5000'],
      [/there is no job "nobody"/, 'job', 'get', 'nobody'],
      [/unknown job state "odd"; expected/, 'job', 'list', '--state', 'odd'],
      [/"concurrency" is 0/, 'queue', 'set', 'mail', '{"concurrency":0}'],
      [/a cron pattern/, 'schedule', 'put', 'x', '{"cron":"x","payload":1}'],
      [/there is no schedule "x"/, 'schedule', 'remove', 'x'],
    ];
    for (const [pattern, command = '', ...args] of invalidCommands) {
      const { code, text } = await run(command, ...args);
      t.is(code, 1, text);
      t.regex(text, pattern);
      t.is(text.trim().split('\n').length, 1, text);
    }
  },
);

test.serial(
  'queue list, job list, job get and doctor show a dead job while it holds its group',
  async t => {
    const print = async (...[name = '', ...args]: string[]) => (await run(name, ...args)).text;
    const kill = async (id: string): Promise<void> => {
      await run('job', 'add', 'orders', '1', '--id', id, '--group', 'ada');
      const { body } = await request('POST', '/v1/jobs/claim', { worker: 'w', queues: ['orders'] });
      const [{ token }] = (body as { jobs: [{ token: number }] }).jobs;
      await request('POST', `/v1/jobs/${id}/fail`, { token, error: 'down', retry: false });
    };
    await kill('unordered');
    await run('queue', 'set', 'orders', '{"groupOrdered":true}');
    t.regex(await print('queue', 'list'), /^orders\t1 dead$/m);
    await kill('packed');
    const [, command = ''] =
      /^orders\t2 dead\tgroups held by dead jobs: 1; see gossip-raft (.*)$/m.exec(
        await print('queue', 'list'),
      ) ?? [];
    t.regex(
      await print(...command.split(' ')),
      /^unordered\t.*\t1\/3\npacked\t.*\t1\/3\tholds the group ada\n$/,
    );
    t.regex(await print('job', 'get', 'packed'), /"holds_group":true/);
    await until('doctor to name the job', async () =>
      (await print('doctor')).includes('"packed" holds'),
    );
    await run('queue', 'set', 'orders', '{"groupOrdered":false}');
    t.notRegex((await print('queue', 'list')) + (await print(...command.split(' '))), /held|holds/);
  },
);
