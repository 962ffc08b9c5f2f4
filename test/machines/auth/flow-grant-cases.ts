import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { Principal } from '../../../src/machines/auth/principal.ts';
import type { NewJob } from '../../../src/machines/jobs/add.ts';
import { authorizeQuery } from '../../../src/machines/runtime/access/authorize.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { addBullJobs, finishBullJob, newBullJob } from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { txn } from '../../fixtures/commands.ts';
import { addJob, claimJobs, newJob } from '../../fixtures/state-fillers.ts';
import { admin, outcome, SecuredLog } from './secured-log.ts';

/* Who may pass the results of the queue `q` on to jobs of the queue `own`, and read them there. */

function createLog(level = featureLevels.sharedJobRules): SecuredLog {
  const log = new SecuredLog();
  log.run({ type: 'raiseLevel', level });
  log.expect('done', admin, addJob('secret'));
  return log;
}

const follow = (...ids: string[]): NewJob =>
  newJob('copy', { queue: 'own', after: { ids, ifDead: 'wait' } });
const add = (...jobs: NewJob[]): Operation => ({ op: 'jobs.add', jobs });

/** Whether the caller can read the results that `copy` has received, through each API. */
function readsResults({ at }: SecuredLog, caller: Principal): boolean[] {
  const page = { queue: 'own', id: 'copy', status: 'processed', skip: 0, limit: 10 } as const;
  return [
    authorizeQuery(at, caller, 'jobs.parents', { id: 'copy', from: 0 }),
    authorizeQuery(at, caller, 'bullmq.children', page),
  ].map(denial => denial === undefined);
}

export const flowGrantCases: readonly Case[] = [
  {
    title: "a job's worker reads the results of its prerequisites once adding it is guarded",
    run: () => {
      const log = createLog(featureLevels.sharedJobRules - 1);
      const finish = finishBullJob('secret', { token: '0' });
      log.expect('done', admin, add(follow('secret')), claimJobs('claim', 1), finish);
      const worker = log.addUser('worker', 'queues:work:own');
      const other = log.addUser('other', 'queues:read:own', 'queues:work:third');
      assert.deepEqual(readsResults(log, worker), [false, false]);
      log.run({ type: 'raiseLevel', level: featureLevels.sharedJobRules });
      assert.deepEqual(readsResults(log, worker), [true, true]);
      assert.deepEqual(readsResults(log, other), [false, false]);
    },
  },
  {
    title: 'passing on the result of an existing job to another queue needs queues:read',
    run: () => {
      const parent = { queue: 'own', id: 'copy', onFailure: 'wait' } as const;
      const jobs = [newBullJob('copy', { queue: 'own' }), newBullJob('secret', { parent })];
      const flow = { queue: 'own', id: 'flow' };
      const traced = { ...follow('secret'), deduplication: undefined, trace: undefined };
      const requests: ((log: SecuredLog) => Operation[])[] = [
        () => [add(follow('secret'))],
        () => [add(newJob('secret'), follow('secret'))],
        () => [{ op: 'jobs.addTraced', jobs: [traced] }],
        log => [add(newJob('', { name: undefined }), follow(`j-${log.state.token + 1}`))],
        () => [addBullJobs(...jobs)],
        () => [
          { op: 'bullmq.stage', ...flow, index: 0, jobs },
          { op: 'bullmq.addStaged', ...flow, atMs: 0, partCount: 1 },
        ],
      ];
      for (const request of requests) {
        const [log, oldLog] = [createLog(), createLog(featureLevels.sharedJobRules - 1)];
        const grants = ['queues:submit', 'queues:work:own'];
        log.expect('permissionDenied', log.addUser('ann', ...grants), ...request(log));
        log.expect('done', log.addUser('bob', ...grants, 'queues:read:q'), ...request(log));
        oldLog.expect('done', oldLog.addUser('ann', ...grants), ...request(oldLog));
      }
    },
  },
  {
    title: 'queues:submit suffices to add and repeat a flow, and to follow a job of the same queue',
    run: () => {
      const log = createLog();
      const ann = log.addUser('ann', 'queues:submit');
      const parent = { queue: 'own', id: 'root', onFailure: 'wait' } as const;
      const flows = [
        add(newJob('child'), follow('child')),
        add({ ...follow('secret'), name: 'next', queue: 'q' }),
        addBullJobs(newBullJob('root', { queue: 'own' }), newBullJob('leaf', { parent })),
      ];
      for (const flow of [...flows, ...flows]) log.expect('done', ann, flow);
      const unnamed = txn(add(newJob('part'), { ...follow('part'), name: undefined }));
      const send = () => outcome(log.send(ann, unnamed, { key: 'key', fingerprint: '' }));
      assert.deepEqual([send(), send()], ['remembered', 'remembered']);
    },
  },
];
