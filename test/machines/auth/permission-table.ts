import { noLeaseId } from '../../../src/machines/leases/aliases.ts';
import { newJob } from '../../fixtures/state-fillers.ts';

export type PermissionRow = {
  /** The names of the rules, separated by spaces. */
  readonly names: string;
  /** The built-in roles and other callers that are allowed. All others must be denied. */
  readonly callers: string;
  /** A minimal set of grants that allows the request. */
  readonly grants: readonly string[];
  /** Overrides `defaultInput`. */
  readonly input: object;
};

const row = (names: string, callers: string, grants: string[] = [], input = {}): PermissionRow => ({
  names,
  callers,
  grants,
  input,
});

/** The fields that permissions depend on. The job, schedule and claim `x` are in the queue `app/q`. */
export const defaultInput = {
  key: 'app/k',
  start: 'app/',
  end: 'app0',
  lock: 'app/l',
  queue: 'app/q',
  machine: 'app-bank',
  id: 'x',
  ids: ['x'],
  claim: 'x',
  from: 0,
  pages: [],
  leases: [0],
  words: [{ id: 'x' }],
  reports: [{ id: 'x' }],
  takers: [{ id: 'new', queues: ['app/q'] }],
  jobs: [{ ...newJob('new', { queue: 'app/q' }), id: 'x' }],
};

// `anonymous` has no token in a mode that admits it; `none` has no token under `require`.
const admins = 'anonymous admin';
const writers = `${admins} writer`;
const readers = `${writers} reader`;
const monitors = `${readers} monitor server`;
const everyone = `${monitors} gateway roleless`;
const servers = 'anonymous server';
const readWrite = ['keys:read:app/', 'keys:write:app/'];
const allQueues = { queue: undefined };
const change = (type: string) => ({ change: { type } });
const etcdStep = (fields: object) => ({ steps: [{ ...defaultInput, ...fields }] });

/** The reads that any grant on a queue allows. None may return a payload, result, error or log. */
export const queueStatusNames = [
  'jobs.holds jobs.held jobs.countMany jobs.queues jobs.queuePage jobs.workers jobs.workerPage',
  'jobs.activity jobs.groupRules bullmq.state bullmq.queue bullmq.priorities bullmq.delayed',
  'bullmq.range bullmq.ranges bullmq.metrics bullmq.clients bullmq.key bullmq.schedulers',
  'bullmq.schedulerPage jobs.groupHolders jobs.owner schedules.owner jobs.guard',
].flatMap(names => names.split(' '));

export const permissionTable = {
  operations: [
    row('auth.addUser auth.changeUser auth.removeUser auth.createToken', 'admin', [
      'cluster:admin',
    ]),
    row('auth.putRole auth.changeRole auth.removeRole auth.revokeToken auth.invite', 'admin'),
    row('auth.setPassword auth.addRole auth.setKeyAccess auth.purgeRole', 'admin'),
    row('auth.registerCertificate auth.revokeCertificate', 'admin server'),
    row('auth.removeInvitation', 'admin server'),
    row('auth.bootstrap auth.recover auth.record auth.recordTokenUse', 'server'),
    row('auth.recordBackup auth.recordBackupKind', 'server'),
    row('keys.put keys.delete', writers, ['keys:write:app/']),
    row('keys.put keys.delete', writers, readWrite, { wantsPrevious: true }),
    row('keys.add', writers, readWrite),
    row('keys.range', readers, ['keys:read:app/']),
    row('keys.acquire keys.renew keys.release keys.leave', writers, ['locks:write:app/']),
    row('keys.guard', readers, ['locks:read:app/']),
    row('leases.grant leases.revoke', writers),
    row('etcd.publish', servers),
    row('etcd.compact', admins, ['cluster:admin']),
    row('etcd.import', writers, ['keys:write'], { keys: [] }),
    row('etcd.grant etcd.revoke', writers, [], { id: noLeaseId }),
    ...['put', 'delete'].flatMap(kind => [
      row('etcd.txn', writers, ['keys:write:app/'], etcdStep({ kind })),
      row('etcd.txn', writers, readWrite, etcdStep({ kind, wantsPrevious: true })),
    ]),
    row('etcd.txn', readers, ['keys:read:app/'], etcdStep({ kind: 'range' })),
    row(
      'etcd.txn',
      readers,
      ['keys:read:app/'],
      etcdStep({ kind: 'txn', compare: [defaultInput] }),
    ),
    row('journal.append', writers, ['journal:write']),
    row('journal.appendTraced journal.appendBatches', writers, ['journal:write'], {
      stream: undefined,
    }),
    row(
      'journal.appendToStream journal.appendTraced journal.appendBatches',
      writers,
      ['journal:write:app/'],
      {
        stream: 'app/s',
      },
    ),
    row('journal.openConsumer', writers, ['journal:read:app/', 'locks:write:consumers:c'], {
      name: 'c',
      prefix: 'app/',
    }),
    row('journal.endGroup', writers),
    row('journal.deleteStream', admins, ['journal:delete:app/'], { stream: 'app/s' }),
    row(
      'journal.moveConsumer journal.failConsumer journal.removeConsumer journal.acceptLoss',
      writers,
      ['locks:write:consumers:c'],
      {
        name: 'c',
      },
    ),
    row('journal.forgetStreams journal.expire journal.redate journal.trimGroup', servers),
    row('jobs.add', writers, ['queues:submit:app/']),
    row('jobs.claim jobs.settle jobs.finish jobs.log', writers, ['queues:work:app/']),
    row('jobs.addDeduplicated jobs.addTraced', writers, ['queues:submit:app/']),
    row('jobs.delete jobs.clean jobs.releaseDeduplication', writers, ['queues:manage:app/']),
    row('jobs.reportSteps jobs.finishStep', writers, ['queues:work:app/']),
    row('jobs.guard', readers, ['queues:read:app/']),
    row('jobs.send', writers, ['queues:submit:app/']),
    row('jobs.steerEarlier jobs.cleanEarlier', writers, ['queues:manage:app/']),
    row('jobs.change', writers, ['queues:manage:app/']),
    row('jobs.steerStep', writers, ['queues:manage:app/']),
    row('jobs.configureGroups', writers, ['queues:manage:app/']),
    row('jobs.claim', writers, ['queues:work:app/', 'queues:work:b/'], {
      takers: [{ id: 'x', queues: ['b/q'] }],
    }),
    row('jobs.add', writers, ['queues:submit:app/', 'queues:submit:b/'], {
      jobs: [{ queue: 'b/q', after: { ids: ['x'] } }],
    }),
    row('jobs.add', writers, ['queues:submit:app/', 'queues:submit:b/'], {
      jobs: [{ queue: 'b/q' }, { queue: 'app/q' }],
    }),
    row('jobs.steer jobs.steerMany jobs.configure schedules.remove', writers, [
      'queues:manage:app/',
    ]),
    row('jobs.add jobs.steer jobs.finish', writers, [], { jobs: [], ids: [], id: 'unknown' }),
    row('schedules.put', writers, ['queues:manage:app/', 'queues:manage:b/', 'queues:submit:b/'], {
      queue: 'b/q',
    }),
    row('bullmq.add bullmq.stage bullmq.addStaged', writers, ['queues:submit:app/']),
    row('bullmq.add', writers, ['queues:submit:app/', 'queues:submit:b/'], {
      jobs: [{ queue: 'b/q', parent: { queue: 'app/q', id: 'x' } }],
    }),
    row('bullmq.fetch bullmq.move bullmq.extend bullmq.recover bullmq.advance', writers, [
      'queues:work:app/',
    ]),
    row(
      'bullmq.remove bullmq.steerMany bullmq.sweep bullmq.unschedule',
      writers,
      ['queues:manage:app/'],
      {
        scope: 'job',
      },
    ),
    row('bullmq.schedule', writers, ['queues:submit:app/', 'queues:manage:app/']),
    row('bullmq.import', writers, ['queues:submit:app/', 'queues:manage:app/'], { records: [] }),
    ...[
      { type: 'link', child: { queue: 'b/q', id: 'x' } },
      { type: 'job', job: { parent: { queue: 'b/q', id: 'x' } } },
    ].map(record =>
      row(
        'bullmq.import',
        writers,
        ['queues:submit:app/', 'queues:manage:app/', 'queues:submit:b/'],
        {
          records: [record],
        },
      ),
    ),
    row('bullmq.resume', servers),
    ...['pause', 'concurrency', 'rate', 'resetWindow', 'trimEvents'].map(type =>
      row('bullmq.configure', writers, ['queues:manage:app/'], change(type)),
    ),
    row('bullmq.configure', writers, ['queues:work:app/'], change('client')),
    // Either of two actions allows these. test/machines/bullmq checks which.
    row('bullmq.update bullmq.steer', writers),
    ...['meta', 'closeWindow', 'releaseKey', 'publish'].map(type =>
      row('bullmq.configure', writers, [], change(type)),
    ),
    row('custom.call', writers, ['machines:write:app-']),
    row('custom.remove', admins, ['cluster:admin']),
    row('custom.activate custom.checkpoint custom.stage custom.install', servers),
    row('services.deploy services.remove services.scale', admins, ['services:deploy']),
    row(
      'services.restart services.updateImages services.rollBack services.move services.moveEmpty',
      admins,
      ['services:deploy'],
    ),
    row('services.exec', admins, ['services:exec']),
    row('services.publishAllowList', servers),
    row(
      'journal.trimStreams journal.setRule journal.setSizedRule journal.markQuiet journal.spareConsumers journal.skipNumbers journal.declareLost',
      admins,
      ['cluster:admin'],
    ),
    row('keys.compact journal.trim services.configure', admins, ['cluster:admin']),
    row('services.mark', `${admins} server`, ['cluster:admin']),
    row('keys.limit jobs.limit leases.expire leases.checkpoint schedules.fire', servers),
    row('services.renew services.report services.begin services.leave', servers),
    row('services.standBy services.vacate services.pinImages', servers),
    row('services.claimVolumes services.beginCopy services.finishCopy', servers),
    row('services.reportVolumes', servers),
    row('services.removeVolumes services.removeWithVolumes', admins, ['services:deploy']),
  ],
  conditions: [
    row('keys.version keys.createRevision keys.modRevision', readers, ['keys:read:app/']),
    row('keys.lease keys.value keys.number', readers, ['keys:read:app/']),
    row('keys.token', readers, ['locks:read:app/']),
    row('leases.alive', readers),
    row('jobs.holds', readers, ['queues:read:app/']),
  ],
  queries: [
    row('auth.users auth.roles auth.tokens auth.audit auth.invitations', 'admin', [
      'cluster:admin',
    ]),
    row('auth.tokenUses auth.certificates', 'admin', ['cluster:admin']),
    row('auth.whoami', 'admin monitor', [], { id: 'monitor' }),
    row('auth.invitation', `${everyone} none`),
    row('auth.revokedSerials jobs.newest', everyone),
    row('keys.range', readers, ['keys:read:app/']),
    row('keys.lock', readers, ['locks:read:app/']),
    row('keys.locks', readers, ['locks:read']),
    row('keys.attached leases.get', readers, [], { lease: 0 }),
    row('leases.byChosenId', readers, [], { id: noLeaseId }),
    row('leases.list', readers, ['keys:read']),
    row('leases.keepAlive', writers),
    row('journal.read journal.select journal.selectStreams journal.streams', readers, [
      'journal:read',
    ]),
    row('journal.select journal.selectStreams journal.streams', readers, ['journal:read:app/'], {
      prefix: 'app/',
    }),
    row('journal.read journal.select journal.continueStream', readers, ['journal:read:app/'], {
      stream: 'app/s',
    }),
    row('journal.readPages', readers, ['journal:read:app/', 'journal:read:other/'], {
      ranges: [{ stream: 'app/s' }, { prefix: 'other/' }],
    }),
    row('journal.readPages', readers, ['journal:read'], { ranges: [{ stream: 'app/s' }, {}] }),
    row('journal.awaitConsumers', writers, ['locks:write:consumers:c'], {
      consumers: [{ name: 'c' }],
    }),
    row(
      'journal.consumerProgress journal.consumerLosses journal.missed',
      monitors,
      ['locks:read:consumers:c'],
      {
        name: 'c',
      },
    ),
    row('journal.batch', readers),
    row('journal.usage', `${admins} monitor server`),
    row('journal.planTrim', admins, ['cluster:admin']),
    row('journal.planTrim', admins, ['journal:delete:app/'], { stream: 'app/s' }),
    row('jobs.get jobs.parents jobs.held jobs.list jobs.countMany', readers, ['queues:read:app/']),
    row('schedules.get schedules.owner jobs.owner', readers, ['queues:read:app/']),
    row('jobs.list schedules.list', readers, ['queues:read'], allQueues),
    row('jobs.logs jobs.steps schedules.inQueue', readers, ['queues:read:app/']),
    row('jobs.claimed', writers, ['queues:work:app/']),
    row('jobs.queues', monitors, ['queues:read:app/']),
    row('jobs.queues jobs.workers', monitors, ['queues:read'], allQueues),
    row('jobs.queuePage jobs.workerPage', monitors, ['queues:read']),
    row('jobs.queuePage', monitors, ['queues:read:app/'], { prefix: 'app/' }),
    row('jobs.activity jobs.groupRules jobs.groupHolders', monitors, ['queues:read:app/'], {
      queues: ['app/q', 'app/r'],
    }),
    ...[
      'bullmq.job bullmq.state bullmq.queue bullmq.priorities bullmq.delayed bullmq.range',
      'bullmq.children bullmq.logs bullmq.metrics bullmq.clients bullmq.key',
      'bullmq.scheduler bullmq.schedulers bullmq.schedulerPage bullmq.jobs',
      'bullmq.ranges bullmq.childPages',
    ].map(names => row(names, readers, ['queues:read:app/'])),
    row('services.list services.get services.instances', `${readers} server`, ['services:read']),
    row('services.decisions services.volumes services.routes', `${readers} server`, [
      'services:read',
    ]),
    row('services.update services.images', `${readers} server`, ['services:read']),
    row('services.volumeCopies', `${readers} server`, ['services:read']),
    row('services.storedCopies', servers),
    row('services.nodes services.health', monitors, ['services:read']),
    row('services.plan services.ballot services.checksSpecLevel', admins, ['services:deploy']),
    row('custom.read', readers, ['machines:read:app-']),
    row('custom.status', readers, ['machines:read']),
    row('services.duties services.networks', servers),
  ],
  watches: [
    row('auth', everyone),
    row('journal journal.select', readers, ['journal:read']),
    row('journal.select', readers, ['journal:read:app/'], { prefix: 'app/' }),
    row('keys', readers, ['keys:read:app/']),
    row('keys', readers, ['locks:read:app/'], { start: '\0lock\0app/l', end: '\0lock\0app/l\0' }),
    row('jobs jobs.details bullmq', readers, ['queues:read:app/']),
    row('jobs jobs.details bullmq', readers, ['queues:read'], allQueues),
    row('services', `${readers} server`, ['services:read']),
  ],
};
