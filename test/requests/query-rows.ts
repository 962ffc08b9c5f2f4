import type { QueryFields, QueryName } from '../../src/machines/runtime/registry.ts';
import type { Outline } from './fill.ts';
import { activeJob, allKeys, largeDeployment, onNode, readyJobs, shop } from './machine-rows.ts';
import { constant, coveredBy, type Load, load, serversOnly } from './row.ts';
import { dayMs, farFutureMs } from './scenes.ts';
import { times } from './times.ts';

type QueryRows = { readonly [Name in QueryName]: Load<Outline<QueryFields<Name>>> };

const queueNames = times(1000, index => `queue-${index}`);
const page = { limit: 1000 };
const longPage = { limit: 10_000 };

export const queryRows: QueryRows = {
  'auth.users': load('accounts', {}),
  'auth.roles': load('accounts', {}),
  'auth.tokens': load('accounts', {}),
  'auth.tokenUses': load('accounts', {}),
  'auth.certificates': load('accounts', {}),
  'auth.revokedSerials': load('accounts', {}),
  'auth.audit': load('accounts', page),
  'auth.whoami': load('accounts', { id: 'token-0' }),
  'auth.invitations': load('accounts', {}, constant),
  'auth.invitation': load('accounts', {}, constant),

  'bullmq.job': load('bullJobs', activeJob, constant),
  'bullmq.jobs': load('bullFlow', { queue: 'flow', ids: times(500, index => `child-${index}`) }),
  'bullmq.schedulerPage': load('bullSchedulers', page),
  'bullmq.state': load('bullJobs', activeJob, constant),
  'bullmq.queue': load('bullJobs', { queue: 'bull' }, constant),
  'bullmq.logs': load(
    'claimedJobs',
    { queue: 'claimed', id: 'claimed-0' },
    coveredBy('query jobs.logs'),
  ),
  'bullmq.metrics': load('finishedBullJobs', { queue: 'finished' }, constant),
  'bullmq.clients': load('bullJobs', { queue: 'bull' }, constant),
  'bullmq.key': load('bullJobs', activeJob, constant),
  'bullmq.priorities': load('bullFlow', { queue: 'flow', priorities: times(10_000, Number) }),
  'bullmq.delayed': load('bullJobs', { queue: 'bull', beforeMs: farFutureMs + dayMs }),
  'bullmq.range': load('bullFlow', ({ scaled }) => ({
    queue: 'flow',
    skip: scaled(40_000),
    ...longPage,
  })),
  'bullmq.children': load('bullFlow', ({ scaled }) => ({
    queue: 'flow',
    id: 'root',
    skip: scaled(40_000),
    ...longPage,
  })),
  'bullmq.ranges': load('bullFlow', ({ scaled }) => ({
    queue: 'flow',
    pages: times(10, () => ({ skip: scaled(40_000), ...longPage })),
  })),
  'bullmq.childPages': load('bullFlow', ({ scaled }) => ({
    queue: 'flow',
    pages: times(10, () => ({ id: 'root', skip: scaled(40_000), ...longPage })),
  })),
  'bullmq.scheduler': load('bullSchedulers', { queue: 'schedulers', id: 'scheduler-0' }, constant),
  'bullmq.schedulers': load('bullSchedulers', { queue: 'schedulers', ...longPage }),

  'custom.read': load('table', { machine: 'table', query: 'read' }),
  'custom.status': load('table', {}, constant),

  'jobs.get': load('dependentJobs', { id: 'child-0' }),
  'jobs.parents': load('dependentJobs', { id: 'child-0' }),
  'jobs.held': load('claimedJobs', ({ claims }) => ({ jobs: claims })),
  // No job matches, so the longest scan is made.
  'jobs.list': load('readyJobs', { type: 'none', ...page }),
  'jobs.claimed': load('claimedBatch', { claim: 'batch' }),
  'jobs.countMany': load('readyJobs', { action: 'cancel', ...readyJobs }),
  'jobs.steps': load('jobSteps', { id: 'stepped', limit: 1000 }),
  'jobs.logs': load('claimedJobs', { id: 'claimed-0' }),
  'jobs.newest': load('readyJobs', {}, constant),
  'jobs.queues': load('queues', {}),
  'jobs.queuePage': load('queues', page),
  'jobs.activity': load('queues', { queues: queueNames }),
  'jobs.groupRules': load('queues', { queues: times(10_000, index => `queue-${index}`) }),
  'jobs.groupHolders': load('queues', { queues: times(10_000, index => `queue-${index}`) }),
  'jobs.owner': load('dependentJobs', { id: 'child-0' }, constant),
  'jobs.workers': load('claimedJobs', {}),
  'jobs.workerPage': load('claimedJobs', page),

  'journal.select': load('streams', {
    from: 2 ** 40,
    ...longPage,
    prefix: 's/',
    isDescending: true,
    isGrouped: false,
  }),
  'journal.read': load('streams', {
    from: 1,
    ...longPage,
    prefix: '',
    isDescending: false,
    isGrouped: false,
    allowTruncated: false,
    continuesStream: false,
  }),
  'journal.readPages': load('streams', {
    ranges: times(16, index => ({
      from: 1 + 100 * index,
      limit: 32,
      prefix: '',
      isDescending: false,
      isGrouped: false,
      allowTruncated: false,
      continuesStream: false,
    })),
  }),
  'journal.selectStreams': load('streams', {
    from: 1,
    ...longPage,
    prefix: '',
    isDescending: false,
    isGrouped: false,
  }),
  'journal.continueStream': load('streams', {
    from: 1,
    ...longPage,
    stream: 's/0/0',
    isDescending: false,
    isGrouped: false,
  }),
  'journal.planTrim': load('streams', { prefix: '' }),
  'journal.usage': load('streams', {}),
  'journal.missed': load('streams', {}, constant),
  'journal.streams': load('streams', { prefix: '', start: '', ...page }),
  'journal.consumerLosses': load('streams', {}, constant),
  'journal.consumerProgress': load('streams', {}, constant),
  'journal.awaitConsumers': load(
    'streams',
    { consumers: Array.from({ length: 256 }, () => ({ name: 'c', next: 0, from: 1 })), waitMs: 0 },
    constant,
  ),
  'journal.batch': load('journal', { batchId: 'batch-0' }, constant),

  'keys.range': load('keys', { ...allKeys, ...longPage, withValues: true, sort: 'value' }),
  'keys.attached': load('keys', ({ keysLease }) => ({ lease: keysLease, ...page })),
  'keys.lock': load('locks', { lock: 'lock-0', ...page }),
  'keys.locks': load('locks', page),

  'leases.list': load('leases', longPage),
  'leases.keepAlive': load('leases', ({ leases }) => ({ leases: leases.slice(0, 1000) })),
  'leases.get': load('keys', ({ keysLease }) => ({ lease: keysLease }), constant),
  'leases.byChosenId': load('leases', { id: '12345678' }, constant),

  'schedules.list': load('schedules', page),
  'schedules.inQueue': load('schedules', { queue: 'none', ...page }),
  'schedules.owner': load('schedules', { id: 'schedule-0' }, constant),
  'schedules.get': load('schedules', { id: 'schedule-0' }, constant),

  'services.list': load('services', page),
  'services.get': load('services', shop),
  'services.instances': load('services', {}),
  'services.nodes': load('services', {}),
  'services.decisions': load('services', page),
  'services.plan': load('services', largeDeployment),
  'services.routes': load('services', {}),
  'services.update': load('services', shop),
  'services.health': load('services', {}),
  'services.images': load('services', { deployment: shop.name }),
  'services.volumes': load('services', {}),
  'services.volumeCopies': load('services', page),
  'services.checksSpecLevel': load('services', {}, constant),
  'services.ballot': load('services', {}, constant),
  'services.duties': load('services', onNode, serversOnly),
  'services.storedCopies': load('services', onNode, serversOnly),
  'services.networks': load('services', onNode, serversOnly),
};
