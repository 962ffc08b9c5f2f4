import test, { type ExecutionContext } from 'ava';
import { readFiles } from './projects.ts';

const readDeploy = (t: ExecutionContext, deploy: string, otherServices = '') =>
  readFiles(t, {
    'compose.yaml': `services:\n  web: {image: nginx, restart: always, deploy: {${deploy}}}\n${otherServices}`,
  });

test('every key of update_config and rollback_config is read without a warning', t => {
  const keys = 'parallelism: 2, delay: 10s, monitor: 1m, max_failure_ratio: "0.3"';
  const { units, warnings } = readDeploy(
    t,
    `update_config: {${keys}, failure_action: rollback, order: stop-first}, rollback_config: {${keys}, failure_action: continue, order: start-first}`,
  );
  const policy = { parallelism: 2, delayMs: 10_000, monitorMs: 60_000, failuresMaxMille: 300 };
  t.is(warnings, '');
  t.is(units[0]?.order, 'stopFirst');
  t.deepEqual(units[0]?.spec.updateConfig, { ...policy, failureAction: 'rollback' });
  t.deepEqual(units[0]?.spec.rollbackConfig, {
    ...policy,
    failureAction: 'continue',
    order: 'startFirst',
  });
});

test('an invalid update policy is an error that says what is expected', t => {
  for (const [key, expected] of [
    ['parallelism: -1', /parallelism.*expected an integer/],
    ['delay: 10', /delay.*expected a duration/],
    ['monitor: 25h', /monitor.*at most 24h/],
    ['max_failure_ratio: 30%', /max_failure_ratio.*from 0 to 1/],
    ['failure_action: stop', /failure_action.*"pause", "continue", "rollback"/],
  ] as const)
    for (const section of ['update_config', 'rollback_config'])
      t.regex(readDeploy(t, `${section}: {${key}}`).errors.join(), expected);
});

test('the services of one unit share the first update policy, with a warning', t => {
  const sidecar =
    '  proxy: {image: nginx, restart: always, network_mode: "service:web", deploy: {update_config: {delay: 2s}}}';
  const { units, warnings } = readDeploy(t, 'update_config: {delay: 1s}', sidecar);
  t.deepEqual(units[0]?.spec.updateConfig, { delayMs: 1000 });
  t.regex(warnings, /proxy.*update_config.* is ignored: that of web/);
});
