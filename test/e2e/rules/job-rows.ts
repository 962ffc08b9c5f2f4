import type { Queue as BullQueue } from 'bullmq';
import { Worker } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { type Row, row, type Scene } from './row.ts';

/* A job's ID is the name of the run and the job's type. Each `prepare` returns that name. */

type Claim = { jobs: { id: string; token: number }[] };

const add = ({ queue, name }: Scene, type: string, ...prerequisites: readonly string[]) =>
  queue.add(
    type,
    {},
    {
      id: `${name}-${type}`,
      maxAttempts: 1,
      ...(prerequisites.length > 0 && { after: prerequisites.map(other => `${name}-${other}`) }),
    },
  );

/** Claims the next job, and with an action, settles it. */
async function work({ send, name }: Scene, action?: 'complete' | 'fail'): Promise<void> {
  const { jobs } = await send<Claim>('POST', '/v1/jobs/claim', { worker: 'w', queues: [name] });
  for (const { id, token } of action ? jobs : [])
    await send('POST', `/v1/jobs/${id}/${action}`, {
      token,
      ...(action === 'fail' && { error: 'no' }),
    });
}

const jobRow = {
  list: async ({ queue }: Scene) =>
    (await Array.fromAsync(queue.jobs())).map(({ type, state }) => `${type} ${state}`).sort(),
  etcd: { skip: 'it has no jobs' },
} as const;

async function getBullJob(queue: BullQueue, id: string) {
  const job = await queue.getJob(id);
  if (job === undefined) throw new Error('BullMQ does not see the job');
  return job;
}

const remove = (type: string) =>
  ({
    ...jobRow,
    http: (name: string) => ['POST', `/v1/jobs/${name}-${type}/remove`] as const,
    sdk: ({ queue }: Pick<Scene, 'queue'>, name: string) => queue.remove(`${name}-${type}`),
    cli: (name: string) => ['job', 'remove', `${name}-${type}`],
    bullmq: async (queue: BullQueue, name: string) =>
      (await getBullJob(queue, `${name}-${type}`)).remove(),
  }) as const;

const cleanDone = {
  ...jobRow,
  http: (name: string) => ['POST', `/v1/queues/${name}/clean`, { state: 'done' }] as const,
  sdk: ({ queue }: Pick<Scene, 'queue'>) => queue.clean({ state: 'done' }),
  cli: (name: string) => ['queue', 'clean', name],
  bullmq: (queue: BullQueue) => queue.clean(0, 1000, 'completed'),
};

/** Completes `price`, and lets `total`, which depends on it, die. */
async function failAfterPrerequisite(scene: Scene): Promise<string> {
  await add(scene, 'price');
  await add(scene, 'total', 'price');
  await work(scene, 'complete');
  await work(scene, 'fail');
  return scene.name;
}

export const jobRows: readonly Row[] = [
  row({
    title: 'a removal of a job that a worker holds is refused',
    async prepare(scene) {
      await add(scene, 'mail');
      await work(scene);
      return scene.name;
    },
    ...remove('mail'),
    refusal: { code: 'wrongState', reason: /a worker holds it|locked by another worker/ },
    remains: ['mail claimed'],
  }),
  row({
    title: 'a removal of a job that an unfinished one depends on is refused',
    async prepare(scene) {
      await add(scene, 'price');
      await add(scene, 'total', 'price');
      return scene.name;
    },
    ...remove('price'),
    refusal: { code: 'wrongState', reason: /depend|could not be removed/ },
    remains: ['price ready', 'total blocked'],
  }),
  row({
    title: 'a cleaning of done jobs spares those that an unfinished one depends on',
    async prepare(scene) {
      await add(scene, 'mail');
      await add(scene, 'price');
      await add(scene, 'total', 'price');
      await work(scene, 'complete');
      await work(scene, 'complete');
      return scene.name;
    },
    ...cleanDone,
    remains: ['price done', 'total ready'],
  }),
  row({
    title: 'a retry of a job whose prerequisite has been removed is refused',
    ...jobRow,
    async prepare(scene) {
      await failAfterPrerequisite(scene);
      await scene.queue.remove(`${scene.name}-price`);
      return scene.name;
    },
    http: name => ['POST', `/v1/jobs/${name}-total/retry`],
    sdk: ({ queue }, name) => queue.retry(`${name}-total`),
    cli: name => ['job', 'retry', `${name}-total`],
    bullmq: async (queue, name) => (await getBullJob(queue, `${name}-total`)).retry(),
    refusal: { code: 'wrongState', reason: /removed|not in the failed state/ },
    remains: ['total dead'],
  }),
  row({
    title: 'a cleaning of done jobs spares those that the retry of a dead one needs',
    prepare: failAfterPrerequisite,
    ...cleanDone,
    remains: ['price done', 'total dead'],
  }),
  row({
    title: 'a cleaning of delayed jobs spares one that has run a step and waits',
    ...jobRow,
    async prepare(scene) {
      const { url, name, queue } = scene;
      await queue.add('reminder', {}, { delayMs: 86_400_000 });
      const { id } = await add(scene, 'order');
      const worker = new Worker(url, name, async (_, { step, receive }) => {
        await step('charge', () => 'charged');
        await receive('approval', { timeoutMs: 86_400_000 });
      });
      const isWaiting = async () => (await queue.get(id))?.state === 'scheduled';
      await until('the wait', isWaiting).finally(() => worker.close());
      return name;
    },
    http: name => ['POST', `/v1/queues/${name}/clean`, { state: 'scheduled' }],
    sdk: ({ queue }) => queue.clean({ state: 'scheduled' }),
    cli: { skip: 'it cleans only jobs that have ended' },
    bullmq: queue => queue.clean(0, 1000, 'delayed'),
    remains: ['order scheduled'],
  }),
];
