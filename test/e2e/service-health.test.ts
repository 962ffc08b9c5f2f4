import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { runCli } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests what health, `service show` and `service logs` say about services. */

const scope = new TeardownScope();
const [gatewayPort] = await freePorts(1);
const workloads = { gatewayPort, allow: { commands: ['sh'] } };
const cluster = await TestCluster.start(scope, { count: 1, timing: 'default', workloads });
const place = {
  cwd: cluster.folder,
  env: { GOSSIP_RAFT_CONFIG: join(cluster.folder, 'client.json') },
};
const run = (...args: readonly string[]) => runCli(args, place);
const get = async (path: string) => (await fetch(`${cluster.url}${path}`)).text();
const service = (script: string, settings: object = {}) => ({
  command: ['sh', '-c', script],
  stop_grace_period: '200ms',
  ...settings,
});

function deploy(name: string, services: object, ...flags: readonly string[]) {
  const project = { name, 'x-service-type': 'Process', services };
  writeFileSync(join(cluster.folder, `${name}.yaml`), JSON.stringify(project));
  return run('deploy', `${name}.yaml`, ...flags);
}

const getState = async (deployment: string): Promise<string> =>
  JSON.parse(await get('/v1/deployments')).deployments.find(
    ({ name }: { name: string }) => name === deployment,
  ).state;

test.after.always(() => scope.end());

test.serial(
  'a crash loop is in status, doctor, the metrics and the list, but not in the readiness probe',
  async t => {
    await deploy('failing', { api: service('echo no data file; exit 1', { restart: 'always' }) });
    await until(
      'the crash loop',
      async () => (await get('/v1/cluster')).includes('keeps failing'),
      60_000,
    );
    const cause = 'the service failing/api keeps failing, and has 0 of 1 replicas healthy';
    t.regex((await run('status')).stdout, new RegExp(`YELLOW: .*${cause}`));
    t.regex((await run('doctor')).stdout, new RegExp(cause, 'i'));
    const metrics = await get('/metrics');
    t.regex(metrics, /^gossip_raft_condition\{code="serviceCrashing".*\} 1$/m);
    t.regex(metrics, /^gossip_raft_service_replicas\{deployment="failing",service="api"\} 1$/m);
    t.regex(
      metrics,
      /^gossip_raft_service_healthy_replicas\{deployment="failing",service="api"\} 0$/m,
    );
    t.is(await getState('failing'), 'crashing');
    const readiness = await get('/readyz');
    t.like(JSON.parse(readiness), { status: 'ready', health: 'GREEN' });
    t.notRegex(readiness, /failing/);
    await run('service', 'remove', 'failing');
    await until('GREEN health', async () => (await get('/v1/cluster')).includes('GREEN'));
  },
);

test('a one-off service that succeeds after a failure reads as completed, with its last output only', async t => {
  const flag = join(cluster.folder, 'repaired');
  const services = { job: service(`test -e ${flag} || { echo old error; exit 1; }; echo done`) };
  t.is((await deploy('once', services, '--wait')).code, 1);
  t.is(await getState('once'), 'degraded');
  writeFileSync(flag, '');
  t.is((await deploy('once', services, '--wait')).code, 0);
  const { stdout } = await run('service', 'show', 'once');
  t.regex(stdout, /\tcompleted\texit code 0\n {2}done\n/);
  t.notRegex(stdout, /old error/);
  t.is(await getState('once'), 'completed');
});

test('a partial rollback names the services that keep the new release, and the command that returns them', async t => {
  const policy = (monitor: string) => ({
    restart: 'always',
    deploy: { update_config: { monitor, failure_action: 'rollback' } },
  });
  const release = (label: string, life: number) => ({
    web: service(`echo ${label}; sleep ${life}; exit 3`, policy('20s')),
    worker: service(`echo ${label}; exec sleep 600`, policy('100ms')),
  });
  await deploy('halves', release('one', 600), '--wait');
  const failed = await deploy('halves', release('two', 4), '--wait');
  const note = /worker keeps the new release; .* run "gossip-raft service rollback halves"/;
  t.regex(failed.stderr, note);
  t.regex((await run('service', 'show', 'halves', '--url', cluster.url)).stdout, note);
  t.is((await run('service', 'rollback', 'halves', '--wait')).code, 0);
  t.notRegex((await run('service', 'show', 'halves')).stdout, note);
});

test('service logs shows times and services, and selects a period', async t => {
  const flag = join(cluster.folder, 'later');
  const script = `echo early; until test -e ${flag}; do sleep 0.1; done; echo late; exec sleep 600`;
  await deploy('diary', { web: service(script, { restart: 'always' }) }, '--wait');
  const between = new Date(Date.now() - 1000).toISOString();
  writeFileSync(flag, '');
  await until('the second line', async () =>
    (await get('/v1/deployments/diary/logs')).includes('late'),
  );
  for (const via of [[], ['--url', cluster.url]]) {
    const logs = async (...flags: string[]) =>
      (await run('service', 'logs', 'diary', ...flags, ...via)).stdout;
    t.is(await logs(), 'early\nlate\n');
    t.is(await logs('--since', between), 'late\n');
    t.is(await logs('--since', '1h', '--until', between), 'early\n');
    t.regex(await logs('-t', '-n', '1'), /^\d{4}-\d\d-\d\dT[\d:.]+Z web \S+ \| late\n$/);
  }
  t.regex(
    (await run('service', 'logs', 'diary', '--since', 'today')).stderr,
    /--since "today" is invalid: expected a duration/,
  );
  t.regex(
    await get('/v1/deployments/diary/logs?until=1m&follow=true'),
    /until.*cannot be combined/,
  );
});
