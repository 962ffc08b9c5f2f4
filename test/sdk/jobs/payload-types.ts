import {
  type Handler,
  type Job,
  type ProcessorContext,
  type Queue,
  type QueueEvents,
  Worker,
} from '../../../src/sdk/jobs/index.ts';

/* Compile-time tests: the build fails if a type changes. Nothing here runs. */

type Mail = { readonly to: string };
type Receipt = { readonly messageId: number };
type MailType = 'welcome' | 'digest';

type IsExact<A, B> =
  (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
/** Compiles only if the argument has exactly the expected type. */
declare function expectType<Expected>(): <Actual>(
  value: Actual,
  ...proof: IsExact<Actual, Expected> extends true ? [] : [never]
) => void;

export async function checkQueue(queue: Queue<Mail, Receipt, MailType>): Promise<void> {
  const job = await queue.add('welcome', { to: 'ada' });
  expectType<Receipt>()(await job.waitUntilFinished());
  expectType<Mail>()((await queue.finished(job.id)).payload);
  expectType<Receipt | undefined>()((await queue.finished(job.id)).result);
  expectType<Mail | undefined>()((await queue.getSchedule('daily'))?.payload);
  // @ts-expect-error The data has the wrong shape.
  await queue.add('welcome', { to: 7 });
  // @ts-expect-error The job type is unknown.
  await queue.add('goodbye', { to: 'ada' });
  // @ts-expect-error The data has the wrong shape.
  await queue.addBulk([{ type: 'digest', data: 'ada' }]);
  // @ts-expect-error The data is missing.
  await queue.schedule('daily', { everyMs: 1000, type: 'digest' });
  // @ts-expect-error A running job cannot be removed.
  await queue.clean({ state: 'claimed' });
  // @ts-expect-error The option is not supported.
  await queue.add('welcome', { to: 'ada' }, { removeOnComplete: true });
}

export function checkWorker(url: string, events: QueueEvents<Receipt>): void {
  const worker = new Worker<Mail, Receipt, MailType>(url, 'mail', async (job, { dependencies }) => {
    expectType<Mail>()(job.data);
    expectType<MailType>()(job.type);
    expectType<number | undefined>()((await dependencies<number>())[0]?.result);
    return { messageId: 1 };
  });
  worker.on('completed', (_, result) => expectType<Receipt>()(result));
  events.on('done', ({ result }) => expectType<Receipt | undefined>()(result));
  events.on('dead', ({ failedReason }) => expectType<string>()(failedReason));

  const inferred = new Worker(url, 'mail', (job: Job<Mail>) => job.data.to.length);
  inferred.on('completed', (_, result) => expectType<number>()(result));
  // @ts-expect-error The handler returns the wrong type.
  new Worker<Mail, Receipt>(url, 'mail', () => 'sent').resume();
}

/** Generic code compiles without casts. */
export const addAny = <Data>(queue: Queue<Data>, data: Data) => queue.add('any', data);

/** Programs written for 0.3.0 unit-test their handlers with plain objects. */
export function callWithPlainObjects(url: string, handler: Handler<Mail, Receipt>): void {
  const job: Job<Mail> = {
    id: 'a',
    queue: 'mail',
    type: 'welcome',
    data: { to: 'ada' },
    dataText: '{"to":"ada"}',
    group: null,
    priority: 0,
    attempt: 1,
    maxAttempts: 3,
    token: 1,
    addedAt: '',
    progress: null,
  };
  void handler(job, { signal: AbortSignal.abort(), progress: () => Promise.resolve() });
  new Worker(url, 'mail', handler).on('completed', (_, result) => expectType<Receipt>()(result));
}

export async function checkSteps({ step }: ProcessorContext, mail: Mail): Promise<void> {
  expectType<Mail>()(await step('plain', async () => mail));
  expectType<void>()(await step('void', async (): Promise<void> => undefined));
  expectType<unknown>()(await step('unknown', (): unknown => 1));
  expectType<{ at: string[] }>()(await step('dates', () => ({ at: [new Date()] })));
  expectType<{ succeeded: true }>()(
    await step('own', (): { succeeded: true } => ({ succeeded: true })),
  );
  expectType<number>()(await step('book', ({ commit }) => commit(7, { compare: [] })));
}
