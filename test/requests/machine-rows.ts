import { mebibyte } from '../../src/common/types.ts';
import { listedBatchesMax } from '../../src/machines/journal/appends.ts';
import type { Condition, Operation } from '../../src/machines/runtime/registry.ts';
import type { Outline } from './fill.ts';
import { constant, consumes, coveredBy, type Load, load, serversOnly } from './row.ts';
import {
  allGrants,
  bullJob,
  bullWorker,
  cron,
  dayMs,
  emptyAppend,
  emptyObjects,
  type Facts,
  farFutureMs,
  job,
  jsonText,
  prefixRange,
  scheduler,
  unit,
} from './scenes.ts';
import { times } from './times.ts';

/* Every row here has an input, so that its cost is checked even if the campaign does not send it. */

type OperationRows = {
  readonly [Name in Operation['op']]: Load<Outline<Extract<Operation, { op: Name }>>>;
};
type ConditionRows = {
  readonly [Name in Condition['on']]: Load<Outline<Extract<Condition, { on: Name }>>>;
};

/** As many as one transaction holds. */
const repeated = { copies: 1000 };
const like = (name: Operation['op']) => coveredBy(`operation ${name}`);
const likeRoleChange = like('auth.putRole');
const likeRestart = like('services.restart');
const likeVersion = coveredBy('condition keys.version');
export const allKeys = prefixRange('keys');
const newJobs = ({ scaled }: Facts) => times(scaled(10_000), () => job('new'));
const deduplicatedJobs = (facts: Facts) =>
  newJobs(facts).map((fields, index) => ({
    ...fields,
    deduplication: { id: `id-${index}`, mode: 'unfinished' as const },
  }));
const toEtcdId = (lease: number): string =>
  Buffer.from(lease.toString(16).padStart(16, '0'), 'hex').toString('latin1');
const firstClaim = ({ claims }: Facts) => claims[0] ?? {};
const heldLock = ({ lockToken }: Facts) => ({ lock: 'lock-0', token: lockToken });
const firstBulkPage = { line: 0, place: 0, startToken: 0 };
export const readyJobs = { queue: 'ready', state: 'ready' } as const;
export const activeJob = { queue: 'bull', id: 'active-0' };
export const shop = { name: 'shop-0' };
export const onNode = { node: 'n0' };
const importedJobs = times(500, index => ({
  type: 'job' as const,
  id: `job-${index}`,
  job: { ...bullJob('paused'), data: emptyObjects(1000) },
  // The quota of the campaign has no room for full logs.
  logs: times(200, () => ''),
}));
export const largeDeployment = ({ scaled }: Facts) => ({
  ...shop,
  units: times(200, index => unit(`web-${index}`, scaled(5))),
});

export const operationRows: OperationRows = {
  'auth.putRole': load('accounts', { name: 'role-0', grants: allGrants }, repeated),
  'auth.changeRole': load('accounts', { name: 'role-0', add: allGrants }, likeRoleChange),
  'auth.addRole': load('accounts', { name: 'new' }, likeRoleChange),
  'auth.removeRole': load('accounts', { name: 'role-20' }, likeRoleChange),
  'auth.purgeRole': load('accounts', { name: 'role-0' }, likeRoleChange),
  'auth.setKeyAccess': load(
    'accounts',
    { name: 'role-0', prefix: allGrants[0]?.prefix ?? '' },
    likeRoleChange,
  ),
  'auth.addUser': load('accounts', { name: 'new' }, likeRoleChange),
  'auth.changeUser': load('accounts', { name: 'user-0', add: ['role-0'] }, repeated),
  'auth.removeUser': load('accounts', { name: 'user-0' }, likeRoleChange),
  'auth.setPassword': load('accounts', { user: 'user-0' }, likeRoleChange),
  'auth.createToken': load('accounts', { id: 'new', user: 'user-0' }, likeRoleChange),
  'auth.revokeToken': load('accounts', { id: 'token-0' }, likeRoleChange),
  'auth.revokeCertificate': load('accounts', { serial: 'ab', expiresAtMs: farFutureMs }, repeated),
  'auth.registerCertificate': load(
    'accounts',
    { serial: 'cd', expiresAtMs: farFutureMs },
    like('auth.revokeCertificate'),
  ),
  'auth.invite': load('accounts', { name: 'n9', ttlMs: dayMs }, constant),
  'auth.removeInvitation': load('accounts', { name: 'n9' }, constant),
  'auth.bootstrap': load('accounts', {}, { ...serversOnly, refusal: 'bootstrapped' }),
  'auth.recover': load('accounts', {}, serversOnly),
  'auth.record': load('accounts', {}, serversOnly),
  'auth.recordBackup': load('accounts', {}, serversOnly),
  'auth.recordBackupKind': load('accounts', { kind: 'file' }, serversOnly),
  'auth.recordTokenUse': load(
    'accounts',
    { uses: times(500, index => ({ id: `token-${index}` })) },
    serversOnly,
  ),

  'bullmq.add': load(
    'empty',
    ({ scaled }) => ({ jobs: times(scaled(10_000), () => bullJob('new')) }),
    consumes,
  ),
  // The worker's clock makes all delayed jobs due.
  'bullmq.fetch': load(
    'bullJobs',
    { queue: 'bull', atMs: farFutureMs + dayMs, request: bullWorker },
    { ...consumes, ...repeated },
  ),
  // The retention rule removes all other completed jobs.
  'bullmq.move': load(
    'finishedBullJobs',
    ({ scaled }) => ({
      queue: 'finished',
      id: `job-${scaled(5000)}`,
      token: bullWorker.token,
      to: { type: 'completed', result: '1', retention: { count: 1 }, metricPoints: 200_000 },
    }),
    consumes,
  ),
  'bullmq.extend': load('bullJobs', {
    queue: 'bull',
    locks: times(1000, index => ({ id: `active-${index}`, token: bullWorker.token })),
    lockMs: dayMs,
  }),
  'bullmq.recover': load('bullJobs', { queue: 'bull' }, repeated),
  'bullmq.update': load(
    'bullJobs',
    { ...activeJob, change: { type: 'data', data: emptyObjects(340_000) } },
    { copies: 30 },
  ),
  'bullmq.steer': load('bullJobs', { queue: 'bull', id: 'delayed-0' }, constant),
  'bullmq.remove': load('bullFlow', { queue: 'flow', id: 'root', scope: 'flow' }, consumes),
  // No job is old enough, so the whole list is scanned.
  'bullmq.steerMany': load(
    'bullFlow',
    { queue: 'flow', action: { type: 'clean', state: 'waiting', untilMs: 1 }, limit: 1000 },
    { copies: 200 },
  ),
  'bullmq.sweep': load(
    'bullFlow',
    { queue: 'flow', action: { type: 'clean', state: 'waiting', untilMs: 1 }, limit: 1000 },
    { copies: 10 },
  ),
  'bullmq.stage': load(
    'empty',
    ({ scaled }) => ({ queue: 'new', jobs: times(scaled(10_000), () => bullJob('new')) }),
    like('bullmq.add'),
  ),
  'bullmq.addStaged': load('stagedFlow', { queue: 'staged', id: 'flow', partCount: 2 }, consumes),
  'bullmq.configure': load(
    'history',
    { queue: 'history', change: { type: 'trimEvents', keptCount: 1 } },
    consumes,
  ),
  'bullmq.schedule': load('bullSchedulers', scheduler('scheduler-0'), repeated),
  'bullmq.advance': load(
    'bullSchedulers',
    {
      queue: 'schedulers',
      id: 'scheduler-0',
      startedId: `repeat:scheduler-0:${farFutureMs}`,
      job: bullJob('schedulers'),
    },
    like('bullmq.schedule'),
  ),
  'bullmq.unschedule': load('bullSchedulers', { queue: 'schedulers', id: 'scheduler-0' }, constant),
  'bullmq.import': load('pausedQueue', { queue: 'paused', records: importedJobs }, consumes),
  'bullmq.resume': load('bullSchedulers', { queue: 'schedulers', id: 'scheduler-0' }, serversOnly),

  'custom.call': load('table', ({ scaled }) => ({
    machine: 'table',
    command: 'put',
    input: JSON.stringify(times(scaled(10_000), String)),
  })),
  'custom.remove': load('table', { machine: 'table' }, constant),
  'custom.activate': load('table', { machine: 'table' }, serversOnly),
  'custom.checkpoint': load('table', { machine: 'table' }, serversOnly),
  'custom.stage': load('table', {}, serversOnly),
  'custom.install': load('table', { machine: 'table' }, serversOnly),

  'etcd.txn': load('keys', { steps: [{ kind: 'delete', ...allKeys }] }, consumes),
  'etcd.compact': load(
    'history',
    ({ history }) => ({ revision: history.lastRevision }),
    like('keys.compact'),
  ),
  'etcd.grant': load('leases', { id: '12345678', ttlMs: dayMs }, constant),
  'etcd.revoke': load(
    'keys',
    ({ keysLease }) => ({ id: toEtcdId(keysLease) }),
    like('leases.revoke'),
  ),
  'etcd.import': load(
    'empty',
    { keys: times(500, index => ({ key: `new/${index}`, value: jsonText(2000) })) },
    { exemption: 'its purpose includes discarding the history, which ends all watches' },
  ),
  'etcd.publish': load('empty', {}, serversOnly),

  'jobs.add': load('empty', facts => ({ jobs: newJobs(facts) }), { ...consumes, copies: 4 }),
  'jobs.addDeduplicated': load('empty', facts => ({ jobs: deduplicatedJobs(facts) }), consumes),
  'jobs.addTraced': load(
    'empty',
    facts => ({ jobs: deduplicatedJobs(facts).map(fields => ({ ...fields, trace: '{}' })) }),
    consumes,
  ),
  // Each request tries 99 empty queues first.
  'jobs.claim': load(
    'readyJobs',
    {
      takers: times(1000, index => ({
        id: `claim-${index}`,
        queues: [...times(99, queue => `none-${queue}`), 'ready'],
        leaseMs: dayMs,
      })),
    },
    consumes,
  ),
  'jobs.settle': load(
    'claimedJobs',
    ({ claims }) => ({
      words: claims.map(claim => ({ type: 'complete', ...claim, result: emptyObjects(5000) })),
    }),
    consumes,
  ),
  'jobs.finish': load('claimedJobs', firstClaim, like('jobs.settle')),
  'jobs.guard': load('claimedJobs', firstClaim, constant),
  'jobs.reportSteps': load('claimedJobs', ({ claims }) => ({
    reports: claims.map(claim => ({ type: 'receive', ...claim, name: 'other' })),
  })),
  'jobs.finishStep': load('claimedJobs', facts => ({ ...firstClaim(facts), name: 'none' }), {
    ...like('jobs.settle'),
    refusal: 'stepNotRunning',
  }),
  'jobs.send': load('jobSteps', { id: 'stepped', name: 'vote', data: '1' }, { copies: 4 }),
  'jobs.steerStep': load(
    'jobSteps',
    { action: 'promote', id: 'stepped', name: 'vote' },
    { copies: 4 },
  ),
  'jobs.change': load('dependentJobs', { action: 'cancel', id: 'parent-0' }, like('jobs.steer')),
  'jobs.log': load('claimedJobs', facts => ({
    ...firstClaim(facts),
    lines: times(1000, () => jsonText(4096)),
  })),
  'jobs.steer': load(
    'dependentJobs',
    { action: 'cancel', ids: times(1000, index => `parent-${index}`) },
    consumes,
  ),
  'jobs.steerMany': load(
    'readyJobs',
    { action: 'cancel', ...readyJobs },
    { ...consumes, ...repeated },
  ),
  'jobs.clean': load('readyJobs', { ...readyJobs, limit: 1000 }, { ...consumes, copies: 10 }),
  'jobs.steerEarlier': load(
    'readyJobs',
    { action: 'cancel', ...readyJobs, from: firstBulkPage },
    { ...consumes, ...repeated },
  ),
  'jobs.cleanEarlier': load(
    'readyJobs',
    { ...readyJobs, from: firstBulkPage, limit: 1000 },
    { ...consumes, copies: 10 },
  ),
  'jobs.delete': load('dependentJobs', { id: 'child-0' }, consumes),
  'jobs.configure': load(
    'readyJobs',
    { queue: 'ready', settings: { groupConcurrency: 1 } },
    constant,
  ),
  'jobs.configureGroups': load('readyJobs', { queue: 'ready', isOrdered: true }, constant),
  'jobs.releaseDeduplication': load('readyJobs', { queue: 'ready' }, constant),
  'jobs.limit': load('readyJobs', {}, serversOnly),

  'journal.append': load('empty', ({ scaled }) => emptyAppend(scaled(10_000_000))),
  'journal.appendToStream': load('streams', ({ scaled }) =>
    emptyAppend(scaled(10_000_000), 'large'),
  ),
  'journal.appendTraced': load('streams', ({ scaled }) => {
    const trace = JSON.stringify({ baggage: 'x'.repeat(1000) });
    return { ...emptyAppend(scaled(10_000_000), 'large'), trace };
  }),
  'journal.appendBatches': load('streams', ({ scaled }) => {
    const { count, data, ...target } = emptyAppend(scaled(10_000), 'large');
    return { ...target, batches: Array(listedBatchesMax).fill({ count, data, trace: '' }) };
  }),
  'journal.trim': load('streams', { before: 2 }),
  'journal.trimStreams': load('streams', { name: 'large', isPrefix: false, before: 2 }),
  'journal.deleteStream': load(
    'streams',
    { stream: 'large', force: true },
    { ...constant, ...consumes },
  ),
  'journal.setRule': load('streams', { prefix: 'logs/', maxAgeMs: 1e9 }, constant),
  'journal.setSizedRule': load(
    'streams',
    { prefix: 'logs/', maxAgeMs: 1e9, maxBytes: 1e9 },
    constant,
  ),
  'journal.trimGroup': load(
    'streams',
    ({ lastEntry }) => ({
      group: '',
      before: lastEntry + 1,
      ruleVersion: 0,
      isWholePrefix: false,
      unread: [],
    }),
    { ...serversOnly, ...consumes },
  ),
  'journal.acceptLoss': load('streams', { name: 'c' }, constant),
  'journal.skipNumbers': load('streams', ({ lastEntry }) => ({ through: lastEntry + 1e12 }), {
    ...constant,
    ...consumes,
  }),
  'journal.declareLost': load(
    'streams',
    ({ lastEntry }) => ({ firstSeq: 1, lastSeq: lastEntry }),
    consumes,
  ),
  'journal.spareConsumers': load('streams', {}, constant),
  'journal.markQuiet': load('streams', { ranges: [] }),
  'journal.redate': load(
    'streams',
    { first: 1, last: 1, wallMs: 1 },
    { ...serversOnly, ...constant },
  ),
  'journal.expire': load('streams', { before: 2 ** 40 }, { ...serversOnly, ...consumes }),
  'journal.forgetStreams': load('streams', { before: 2 ** 40 }, { ...serversOnly, ...consumes }),
  'journal.endGroup': load('streams', {}, constant),
  'journal.openConsumer': load('streams', { name: 'c', next: 0 }, constant),
  'journal.moveConsumer': load('streams', { name: 'c', next: 0 }, constant),
  'journal.failConsumer': load('streams', { name: 'c', next: 0, error: 'failed' }, constant),
  'journal.removeConsumer': load('streams', { name: 'c' }, { ...constant, ...consumes }),

  'keys.put': load('empty', { key: 'new/0', value: jsonText(16 * mebibyte) }, consumes),
  'keys.delete': load('keys', allKeys, consumes),
  'keys.range': load('keys', { ...allKeys, limit: 300 }),
  'keys.add': load('keys', { key: 'keys/0', by: 0 }, repeated),
  'keys.compact': load('history', ({ history }) => ({ revision: history.lastRevision }), consumes),
  'keys.limit': load('history', {}, serversOnly),
  'keys.acquire': load('locks', { lock: 'lock-0', holder: 'new', ttlMs: 100, waits: true }),
  'keys.renew': load('locks', facts => ({ ...heldLock(facts), ttlMs: dayMs }), constant),
  'keys.release': load('locks', heldLock, constant),
  'keys.leave': load('locks', { lock: 'lock-0' }, constant),
  'keys.guard': load('locks', heldLock, constant),

  'leases.grant': load('empty', { ttlMs: 100 }, repeated),
  'leases.revoke': load('keys', ({ keysLease }) => ({ leases: [keysLease] }), consumes),
  'leases.expire': load(
    'keys',
    ({ keysLease }) => ({ leases: [{ lease: keysLease }] }),
    serversOnly,
  ),
  'leases.checkpoint': load(
    'leases',
    ({ leases }) => ({ keptAlive: leases.slice(0, 1000) }),
    serversOnly,
  ),

  'schedules.put': load('schedules', { id: 'schedule-0', ...job('never'), timing: cron }, repeated),
  'schedules.remove': load('schedules', { id: 'schedule-0' }, constant),
  'schedules.fire': load(
    'schedules',
    { id: 'schedule-0', slotsMs: times(100, index => farFutureMs + index), throughMs: farFutureMs },
    serversOnly,
  ),

  'services.deploy': load('services', largeDeployment, consumes),
  'services.restart': load('services', shop, { copies: 10 }),
  'services.scale': load('services', { ...shop, service: 'web', replicas: 1 }, consumes),
  'services.remove': load('services', shop, consumes),
  'services.removeWithVolumes': load('services', shop, like('services.remove')),
  'services.removeVolumes': load(
    'services',
    { deployment: shop.name },
    { ...likeRestart, refusal: 'volumeNotFound' },
  ),
  'services.rollBack': load('services', shop, {
    ...like('services.deploy'),
    refusal: 'nothingBefore',
  }),
  'services.move': load('services', {}, { ...likeRestart, refusal: 'instanceNotFound' }),
  'services.moveEmpty': load('services', {}, { ...likeRestart, refusal: 'instanceNotFound' }),
  'services.mark': load('services', { ...onNode, as: 'draining' }, likeRestart),
  'services.configure': load('services', {}, likeRestart),
  'services.exec': load('services', {}, { ...constant, refusal: 'instanceNotFound' }),
  'services.renew': load('services', {}, serversOnly),
  'services.report': load('services', {}, serversOnly),
  'services.begin': load('services', onNode, serversOnly),
  'services.leave': load('services', onNode, serversOnly),
  'services.vacate': load('services', onNode, serversOnly),
  'services.standBy': load('services', onNode, serversOnly),
  'services.pinImages': load('services', {}, serversOnly),
  'services.updateImages': load('services', shop, likeRestart),
  'services.claimVolumes': load('services', {}, serversOnly),
  'services.beginCopy': load('services', onNode, serversOnly),
  'services.finishCopy': load('services', {}, serversOnly),
  'services.reportVolumes': load('services', onNode, serversOnly),
  'services.publishAllowList': load('services', onNode, serversOnly),
};

/** It holds for every key, so that all are compared. */
const holdsForAll = { ...allKeys, is: '!=', number: 0 } as const;

export const conditionRows: ConditionRows = {
  'keys.version': load('keys', holdsForAll),
  'keys.createRevision': load('keys', holdsForAll, likeVersion),
  'keys.modRevision': load('keys', holdsForAll, likeVersion),
  'keys.lease': load('keys', holdsForAll, likeVersion),
  'keys.value': load('keys', { ...allKeys, is: '!=', value: 'none' }),
  'keys.number': load('keys', { ...holdsForAll, number: -0.5 }, likeVersion),
  'keys.token': load('locks', heldLock, constant),
  'leases.alive': load('keys', ({ keysLease }) => ({ lease: keysLease }), constant),
  'jobs.holds': load('claimedJobs', firstClaim, constant),
};
