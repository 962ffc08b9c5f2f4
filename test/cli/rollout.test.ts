import test from 'ava';
import { Rollout, type RolloutState } from '../../src/cli/services/rollout.ts';
import { describeUpdate } from '../../src/cli/services/update-lines.ts';

type Service = RolloutState['services'][number];
type Instance = Service['instances'][number];
type Update = NonNullable<RolloutState['update']>;

const service = (
  name: string,
  state: Instance['state'],
  fields: Partial<Instance> = {},
): Service => ({
  name,
  replicas: 1,
  version: 1,
  image: null,
  instances: [
    {
      ...{ id: name, node: 'n0', state, epoch: 1, replaces: null, restarts: 0, addresses: [] },
      ...{ message: '', changed_at: '', outdated: false, ...fields },
    },
  ],
});
const update = (state: Update['state'], failed = 0): Update => ({
  ...{
    kind: state.startsWith('roll') ? 'rollback' : 'update',
    state,
    started_at: '',
    failure: null,
    kept: [],
  },
  services: [{ name: 'web', state, replicas: 2, updated: 0, failed }],
});
const createJudge = (isRollback = false) => {
  const rollout = new Rollout({ isRollback });
  let nowMs = 0;
  return (services: Service[], status: Update | null = null) => {
    nowMs += 3000;
    return rollout.judge({ services, update: status }, nowMs).type;
  };
};

test('a rollout succeeds once every current instance is healthy or has completed', t => {
  const judge = createJudge();
  const job = (message: string) => service('job', 'stopped', { message });
  t.is(judge([service('web', 'running'), job('exit code 0')]), 'waiting');
  t.is(judge([service('web', 'healthy', { outdated: true }), job('exit code 0')]), 'waiting');
  t.is(judge([service('web', 'healthy'), job('exit code 0')]), 'verifying');
  t.is(judge([service('web', 'healthy'), job('job: exit code 0\ndone')]), 'succeeded');
  t.is(createJudge()([job('exit code 1\nexit code 0')]), 'failed');
  t.is(createJudge()([service('web', 'overdue')]), 'failed');
});

test('an instance that no update monitors must stay healthy for 5 s without a restart', t => {
  const judge = createJudge();
  const outcomes = [0, 0, 1, 1, 1].map(restarts =>
    judge([service('web', 'healthy', { restarts })]),
  );
  t.deepEqual(outcomes, ['verifying', 'verifying', 'verifying', 'verifying', 'succeeded']);
  t.is(createJudge()([service('job', 'stopped', { message: 'exit code 0' })]), 'succeeded');
});

test('a rollout fails at the third exit, but not while another service is still starting', t => {
  const judge = createJudge();
  const web = (restarts: number) => service('web', 'failed', { restarts });
  t.deepEqual([judge([web(5)]), judge([web(6)])], ['waiting', 'waiting']);
  t.is(judge([web(7), service('db', 'running')]), 'waiting');
  t.is(judge([web(7), service('db', 'healthy')]), 'failed');
});

test("a rollout follows the update's state for the services that it replaces", t => {
  const [judge, judgeRollback] = [createJudge(), createJudge(true)];
  const healthy = [service('web', 'healthy')];
  t.is(judge(healthy, update('updating')), 'waiting');
  t.is(judge([service('web', 'overdue')], update('rolling_back')), 'waiting');
  t.is(judge([service('web', 'failed')], update('completed', 1)), 'succeeded');
  t.is(judge(healthy, update('completed', 2)), 'failed');
  for (const state of ['paused', 'rolled_back', 'rollback_paused'] as const)
    t.is(judge(healthy, update(state)), 'failed');
  t.is(judgeRollback(healthy, update('rolled_back')), 'succeeded');
  t.is(judgeRollback(healthy, update('rollback_paused')), 'failed');
});

test('a rollout fails if another request replaces its release, but not during its own rollback', t => {
  const web = (version: number) => [{ ...service('web', 'healthy'), version }];
  for (const later of [update('completed'), update('rolled_back'), null]) {
    const judge = createJudge();
    const outcomes = [
      judge(web(1), update('updating')),
      judge(web(2), later),
      judge(web(2), later),
    ];
    t.deepEqual(outcomes, ['waiting', 'waiting', 'failed']);
  }
  const judge = createJudge();
  const failure = { service: 'web', instance: 'web', node: null, message: 'exit code 3' };
  judge(web(1), update('updating'));
  for (const status of [update('updating'), { ...update('rolling_back'), failure }])
    t.is(judge(web(2), status), 'waiting');
});

test('a failed restart does not suggest a rollback, which would restore an older release', t => {
  const [deploy, restart] = (['update', 'restart'] as const).map(kind =>
    describeUpdate({ ...update('paused'), kind }),
  );
  t.regex(deploy ?? '', /roll back/);
  t.is(restart, 'restart failed and is paused: remove the cause, and restart again');
});
