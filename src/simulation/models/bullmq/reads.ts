import type { BullState } from '../../../machines/bullmq/job-view.ts';
import type { JobRef } from '../../../machines/bullmq/state.ts';
import type { ChildStatus } from '../../../machines/jobs/bull/bull-links.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import {
  getJobsData,
  getQueueSettings,
  isFinished,
  listDelayedJobs,
  readLog,
} from '../jobs/data.ts';
import type { MachineModel } from '../model.ts';
import type { ModelDraft } from '../model-draft.ts';
import {
  findJob,
  findKey,
  findScheduler,
  findWindow,
  getBullmqData,
  getFields,
  getId,
  getQueue,
  getResult,
  getState,
  listInState,
  listLinks,
  listQueueJobs,
  states,
  toText,
  toView,
} from './data.ts';
import { listClients } from './queues.ts';

type InQueue<Fields = object> = Readonly<Fields & { queue: string }>;
type Page = InQueue<{ skip: number; limit: number; isAscending?: boolean }>;

const toPage = <Item>(items: readonly Item[], { skip, limit, isAscending = true }: Page) => ({
  items: (isAscending ? items : items.toReversed()).slice(skip, skip + limit),
  total: items.length,
});

/** Describes the jobs that a job waits for through our own API as BullMQ's children. */
const listOwnChildren = (draft: ModelDraft, { flow }: JobRecord) =>
  (flow?.parents ?? [])
    .flatMap(number => getJobsData(draft).jobs.get(number) ?? [])
    .map(job => {
      const ref = { queue: job.queue, id: getId(draft, job) };
      if (job.state === 'done') return { ...ref, status: 'processed', value: getResult(job) };
      return isFinished(job) && flow?.ifDead === 'run'
        ? { ...ref, status: 'ignored', value: getFields(draft, job).failedReason }
        : { ...ref, status: 'unprocessed', value: undefined };
    });

type RangePage = Page & { readonly state: BullState };
type ChildPage = Page & JobRef & { readonly status: ChildStatus };

const readRange = (draft: ModelDraft, page: RangePage) =>
  toPage(
    listInState(draft, page.queue, page.state).map(job => getId(draft, job)),
    page,
  );

function readChildren(draft: ModelDraft, page: ChildPage) {
  const parent = findJob(draft, page);
  const children = [
    ...(parent === undefined ? [] : listOwnChildren(draft, parent)),
    ...listLinks(draft, parent?.number ?? 0),
  ].filter(({ status }) => status === page.status);
  return toPage(
    children.map(({ queue, id, value }) => ({ queue, id, value })),
    page,
  );
}

export const bullmqQueries: MachineModel<'bullmq'>['queries'] = {
  'bullmq.job': (draft, ref: JobRef) => {
    const job = findJob(draft, ref);
    return { found: job && toView(draft, job) };
  },
  'bullmq.state': (draft, ref: JobRef) => {
    const job = findJob(draft, ref);
    return { state: job && getState(job) };
  },
  'bullmq.queue': (draft, { queue }: InQueue) => {
    const { isPaused = false, concurrency, rate } = getQueueSettings(draft, queue);
    const window = findWindow(draft, queue);
    return {
      counts: states.map(state => listInState(draft, queue, state).length),
      isPaused,
      concurrency,
      rate,
      meta: getQueue(draft, queue).meta,
      window: window && { remainingMs: window.endsAtMs - draft.at.nowMs, count: window.count },
      cursor: getBullmqData(draft).events.length,
    };
  },
  'bullmq.priorities': (draft, { queue, priorities }: InQueue<{ priorities: number[] }>) => {
    const readyJobs = listQueueJobs(draft, queue).filter(({ state }) => state === 'ready');
    return {
      counts: priorities.map(
        priority => readyJobs.filter(({ bull }) => (bull?.priority ?? 0) === priority).length,
      ),
    };
  },
  'bullmq.delayed': (draft, { queue, beforeMs }: InQueue<{ beforeMs: number }>) => ({
    count: listDelayedJobs(draft, queue).filter(job => job.startsAtMs < beforeMs).length,
  }),
  'bullmq.range': readRange,
  'bullmq.ranges': (draft, { queue, pages }: InQueue<{ pages: RangePage[] }>) => ({
    pages: pages.map(page => readRange(draft, { ...page, queue })),
  }),
  'bullmq.children': readChildren,
  'bullmq.childPages': (draft, { queue, pages }: InQueue<{ pages: ChildPage[] }>) => ({
    pages: pages.map(page => readChildren(draft, { ...page, queue })),
  }),
  'bullmq.jobs': (draft, { queue, ids }: InQueue<{ ids: string[] }>) => ({
    items: ids
      .map(id => findJob(draft, { queue, id }))
      .map(job => ({ found: job && toView(draft, job) })),
  }),
  'bullmq.logs': (draft, ref: JobRef) => ({
    lines: readLog(draft, findJob(draft, ref)?.number ?? 0).lines.map(({ text }) =>
      toText(text, 4096),
    ),
  }),
  'bullmq.metrics': (draft, { queue, kind }: InQueue<{ kind: 'completed' | 'failed' }>) => ({
    found: getQueue(draft, queue)[kind],
  }),
  'bullmq.clients': (draft, { queue }: InQueue) => ({
    clients: listClients(draft, queue).map(({ id, name }) => ({ id, name })),
  }),
  'bullmq.key': (draft, ref: JobRef) => ({ jobId: findKey(draft, ref)?.jobId }),
  'bullmq.scheduler': (draft, ref: JobRef) => ({ found: findScheduler(draft, ref) }),
  'bullmq.schedulers': (draft, page: Page) => {
    const schedulers = getBullmqData(draft)
      .schedulers.filter(({ queue }) => queue === page.queue)
      .sort((a, b) => a.nextAtMs - b.nextAtMs || (a.id < b.id ? -1 : 1));
    return toPage(
      schedulers.map(({ id, nextAtMs }) => ({ id, nextAtMs })),
      page,
    );
  },
};
