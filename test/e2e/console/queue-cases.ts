import { addBullJobs, newBullJob, scheduleBullJob } from '../../fixtures/bullmq-operations.ts';
import type { ConsoleSuite } from './console-suite.ts';
import { markup } from './console-tab.ts';

type Claimed = { readonly jobs: readonly { readonly id: string; readonly token: number }[] };

export function addQueueTests({ consoleTest, api }: ConsoleSuite): void {
  const claim = (worker: string, queue: string, waitMs = 0) =>
    api<Claimed>('POST /v1/jobs/claim', { worker, queues: [queue], waitMs, leaseMs: 600_000 });

  consoleTest(
    'a dead job shows its payload, attempts and log, and can be retried and cancelled',
    async (tab, t) => {
      const payload = `{"to":"${markup}","account":12345678901234567890}`;
      await api(
        'POST /v1/jobs',
        `{"id":"welcome-1","queue":"mail","type":"welcome","payload":${payload}}`,
      );
      const { token } = (await claim('mailer-1', 'mail')).jobs[0] ?? {};
      await api('POST /v1/jobs/welcome-1/logs', { token, lines: ['connecting', `log ${markup}`] });
      await api('POST /v1/jobs/welcome-1/fail', {
        token,
        error: `550 ${markup}`,
        retry: false,
        stack: 'at sendMail',
        causes: [`refused ${markup}`],
      });
      await tab.follow('Queues', 'mail');
      await tab.row('Jobs', `550 ${markup}`).waitFor();
      await tab.follow('welcome-1');
      await tab.see(`Caused by: refused ${markup}`, tab.panel(`Stack trace, token ${token}`));
      await tab.see(`"to": "${markup}"`, tab.panel('Payload'));
      await tab.see('"account": 12345678901234567890', tab.panel('Payload'));
      await tab.row('Attempts', `550 ${markup}`).waitFor();
      await tab.see(`log ${markup}`, tab.panel('Log'));
      await tab.review('job');
      await tab.button('Retry job welcome-1').click();
      await tab.see('Job welcome-1 was requeued');
      t.like(await api('GET /v1/jobs/welcome-1'), { state: 'ready' });
      await tab.button('Dismiss').click();
      await tab.confirm('Cancel job welcome-1', 'Cancel job');
      t.like(await api('GET /v1/jobs/welcome-1'), { state: 'cancelled' });
      tab.expectFailedRequests(/404.*\/v1\/jobs\/missing/);
      await tab.follow('All queues');
      await tab.lookUp('Job ID', 'missing');
      await tab.see(/no job.*missing/i);
    },
  );

  consoleTest('the list of queues leads to a dead job that holds its ordered group', async tab => {
    await api('PATCH /v1/queues/parcels', { groupOrdered: true });
    await api('POST /v1/jobs', { id: 'packed', queue: 'parcels', group: 'ada', payload: 1 });
    const { token } = (await claim('packer', 'parcels')).jobs[0] ?? {};
    await api('POST /v1/jobs/packed/fail', { token, error: 'down', retry: false });
    await tab.follow('Queues');
    await tab.see('groups held', tab.row('Queues', 'parcels'));
    await tab.follow('parcels', 'Show the dead jobs');
    await tab.row('Jobs', 'packed holds group ada').waitFor();
    await tab.follow('packed');
    await tab.see('holds group');
    await tab.button('Retry job packed').click();
    await tab.page.getByText('holds group').waitFor({ state: 'detached' });
  });

  consoleTest(
    'a waiting job shows its steps, takes a message, and its steps can be steered',
    async (tab, t) => {
      const id = 'order-1';
      await api('POST /v1/jobs', { id, queue: 'orders', payload: 1 });
      const { token } = (await claim('clerk', 'orders')).jobs[0] ?? {};
      const report = (...steps: object[]) =>
        api('POST /v1/steps', { steps: steps.map(step => ({ id, token, ...step })) });
      await report(
        { action: 'start', name: 'charge', maxAttempts: 1 },
        { action: 'complete', name: 'charge', result: markup },
        { action: 'start', name: 'notify', maxAttempts: 1 },
        { action: 'fail', name: 'notify', attempt: 1, error: { message: '503' } },
      );
      await report(
        { action: 'sleep', name: 'reminder', delayMs: 86_400_000 },
        { action: 'receive', name: 'approval', index: 0 },
        { action: 'suspend', keys: ['receive/approval/00000', 'sleep/reminder/00000'] },
      );
      await tab.follow('Queues', 'orders');
      await tab.row('Jobs', 'the message "approval"').waitFor();
      await tab.follow(id);
      await tab.see('0 ms', tab.row('Steps', markup));
      await tab.review('job-steps');
      await tab.confirm('End wait reminder', 'End wait');
      t.like(await api(`GET /v1/jobs/${id}`), { state: 'ready' });
      await tab.confirm('Send message', 'Send', { 'Data as JSON': '{"by":"ada"}' });
      await tab.see('{"by":"ada"}', tab.row('Steps', 'approval'));
      await api(`DELETE /v1/jobs/${id}`);
      await tab.button(`Retry job ${id}`).click();
      await tab.see(/stay failed.*"notify"/);
      await api(`DELETE /v1/jobs/${id}`);
      await tab.confirm('Retry step notify', 'Retry step');
      t.like(await api(`GET /v1/jobs/${id}`), { state: 'ready', step_count: 3 });
    },
  );

  consoleTest(
    'queues and jobs are paged, and a queue can be paused and changed in bulk',
    async (tab, t) => {
      const job = { queue: 'images', type: 'resize', payload: { width: 640 } };
      await api('POST /v1/jobs', [
        ...Array.from({ length: 60 }, (_, index) => ({ ...job, id: `image-${index}` })),
        { ...job, id: 'later', delayMs: 3_600_000 },
        ...Array.from({ length: 55 }, (_, index) => ({
          queue: `tenant-${100 + index}`,
          payload: 1,
        })),
      ]);
      await tab.follow('Queues');
      await tab.row('Queues', /^images\s*60/).waitFor();
      await tab.button('Next').click();
      await tab.row('Queues', 'tenant-154').waitFor();
      await tab.review('queues');
      await tab.lookUp('Queue prefix', 'ima');
      await tab.follow('images');
      await tab.row('Jobs', 'image-49').waitFor();
      await tab.button('Next').click();
      await tab.row('Jobs', 'image-59').waitFor();
      await tab.button('Pause queue').click();
      await tab.button('Resume queue').waitFor();
      t.like(await api('GET /v1/queues/images'), { paused: true });
      await tab.review('queue');
      await tab.button('Resume queue').click();
      await tab.follow('scheduled 1');
      await tab.button('Promote job later').click();
      await tab.follow('ready 61');
      await tab.see('Page 1');
      await tab.confirm('Cancel all');
      await tab.follow('cancelled 61');
      await tab.confirm('Retry all');
      await tab.see('Requeued 61 jobs');
      t.like(await api('GET /v1/queues/images'), { paused: false, jobs: { ready: 61 } });
    },
  );

  consoleTest('busy and idle workers are listed, and a schedule can be removed', async (tab, t) => {
    await api('POST /v1/jobs', { id: 'report-1', queue: 'reports', payload: 1 });
    await claim('reporter', 'reports');
    const idleClaim = claim('sleeper', 'quiet', 60_000);
    await tab.follow('Queues', 'Workers');
    await tab.row('Workers', /sleeper.*idle.*quiet/).waitFor();
    await tab.row('Workers', /reporter.*busy/).waitFor();
    await tab.follow('reporter');
    await tab.row('Jobs', 'report-1').waitFor();
    await tab.review('workers');
    await api('POST /v1/jobs', { queue: 'quiet', payload: 1 });
    await idleClaim;

    await api('PUT /v1/schedules/daily', { cron: '0 8 * * *', queue: 'reports', payload: 1 });
    await api('PUT /v1/schedules/sweep', { everyMs: 3_600_000, queue: 'images', payload: 1 });
    await tab.follow('Schedules');
    await tab.row('Schedules', /sweep.*Every 1 h/).waitFor();
    await tab.review('schedules');
    await tab.lookUp('Queue name', 'reports');
    await tab.row('Schedules', 'sweep').waitFor({ state: 'detached' });
    await tab.confirm('Remove schedule daily', 'Remove');
    t.like(await api('GET /v1/schedules'), { count: 1 });
  });

  consoleTest(
    "jobs can be added and cleaned, and BullMQ's flows and schedulers are shown",
    async (tab, t) => {
      const queue = 'bull';
      const child = newBullJob('line', {
        queue,
        priority: 7,
        parent: { queue, id: 'total', onFailure: 'wait' },
      });
      const operations = [
        addBullJobs(newBullJob('total', { queue, hasChildren: true }), child),
        { ...scheduleBullJob('tidy'), queue },
      ];
      await api('POST /v1/bullmq/write', { operations });
      await tab.follow('Queues', 'Schedules');
      await tab.row('BullMQ job schedulers', /tidy.*bull.*Every 1/).waitFor();
      await tab.review('schedulers');
      await tab.confirm('Remove schedule tidy', 'Remove');
      t.deepEqual(await api('GET /v1/bullmq/schedulers'), { schedulers: [], next: null });

      await tab.follow('Queues');
      await tab.lookUp('Job ID', 'bull:total');
      await tab.follow('bull:line');
      await tab.see('7 (BullMQ: lower runs first)');
      await tab.follow('bull:total', 'bull');
      await tab.button('Add job').click();
      await tab.submit('Add', { 'Payload as JSON': '{' });
      await tab.see(/payload is not valid JSON/, tab.dialog);
      await tab.submit('Add', { 'Payload as JSON': '{"to":"ada"}', 'Delay in seconds': '3600' });
      await tab.follow('scheduled 1');
      await tab.confirm('Clean scheduled jobs', 'Remove');
      await tab.see('Removed 1 job');
      t.like(await api('GET /v1/queues/bull'), { jobs: { scheduled: 0, ready: 1, blocked: 1 } });
    },
  );
}
