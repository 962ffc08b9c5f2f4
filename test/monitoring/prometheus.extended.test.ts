import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { conditionRegistry } from '../../src/common/conditions/registry.ts';
import { stopChild } from '../../src/launcher/stop-child.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { SecuredGateway } from '../gateway/auth/secured-gateway.ts';
import { alertRules, alertsFile, dashboard } from './monitoring-files.ts';

const missing = missingProgram('prometheus');
const testWithPrometheus = testUnless(missing);
const scope = new TeardownScope();
let gateway: SecuredGateway;
let prometheusUrl: string;

/** Starts Prometheus with the manual's configuration, a shorter interval and the test's gateway. */
async function startPrometheus({ folder, gatewayPort }: TestCluster): Promise<void> {
  const manual = readFileSync('docs/operations/monitoring.md', 'utf8');
  const example = /```yaml\n(.*?)```/s.exec(manual)?.[1] ?? assert.fail('no example');
  const config = example.replace(/targets: .*/, `targets: ['127.0.0.1:${gatewayPort}']`);
  const intervals = 'global: { scrape_interval: 2s, evaluation_interval: 1s }';
  writeFileSync(join(folder, 'prometheus.yml'), `${intervals}\n${config}`);
  writeFileSync(join(folder, 'prometheus.token'), (await gateway.addUser(['monitor'])).token);
  copyFileSync(alertsFile, join(folder, 'alerts.yaml'));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=tsdb',
    `--web.listen-address=${address}`,
  ];
  const child = spawn('prometheus', flags, { cwd: folder, stdio: 'ignore' });
  scope.teardown(() => stopChild(child));
  prometheusUrl = `http://${address}`;
  await until('Prometheus', () =>
    fetch(`${prometheusUrl}/-/ready`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
}

async function callPrometheus<Data>(path: string): Promise<Data> {
  const text = await (await fetch(`${prometheusUrl}/api/v1/${path}`)).text();
  assert.equal(JSON.parse(text).status, 'success', `${decodeURIComponent(path)}: ${text}`);
  return JSON.parse(text).data;
}

/** Returns the values of an instant query, without NaN. */
async function query(expression: string): Promise<number[]> {
  type Vector = { result: { value: [number, string] }[] };
  const { result } = await callPrometheus<Vector>(`query?query=${encodeURIComponent(expression)}`);
  return result.map(({ value }) => Number(value[1])).filter(value => !Number.isNaN(value));
}

async function generateTraffic(): Promise<void> {
  await gateway.admin('POST /v1/jobs', { payload: 1 });
  type Claim = { jobs: { id: string; token: number }[] };
  const { jobs } = await gateway.admin<Claim>('POST /v1/jobs/claim', { worker: 'w', waitMs: 5000 });
  for (const { id, token } of jobs) await gateway.admin(`POST /v1/jobs/${id}/complete`, { token });
  await gateway.admin('GET /v1/kv');
  // A 503, for the alert about failing requests.
  await gateway.cluster.send('GET', '/v1/kv?minIndex=999999999', undefined, {
    'x-deadline-ms': '100',
  });
}

/** Generates traffic until every query has a result. Returns those that have none in time. */
async function findEmptyQueries(expressions: readonly string[]): Promise<string[]> {
  const pending = new Set(expressions);
  for (const endsAtMs = Date.now() + 60_000; pending.size > 0 && Date.now() < endsAtMs;) {
    await generateTraffic();
    for (const expression of pending)
      if ((await query(expression)).length > 0) pending.delete(expression);
  }
  return [...pending];
}

test.before(async () => {
  if (missing !== undefined) return;
  gateway = new SecuredGateway(
    await TestCluster.start(scope, { timing: 'default', security: 'require' }),
  );
  await gateway.waitUntilReady();
  await startPrometheus(gateway.cluster);
});
test.after.always(() => scope.end());

testWithPrometheus('every query of the dashboard returns data from a real Prometheus', async t => {
  const expressions = dashboard.panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }) => expr.replaceAll('$job', 'gossip-raft').replaceAll('$__rate_interval', '1m'));
  t.not(expressions.length, 0);
  t.deepEqual(await findEmptyQueries(expressions), []);
  const variable = dashboard.templating.list.find(({ type }) => type === 'query');
  const [, metric, label] = /^label_values\((\w+), (\w+)\)$/.exec(variable?.query ?? '') ?? [];
  t.deepEqual(await callPrometheus(`label/${label}/values?match[]=${metric}`), ['gossip-raft']);
});

testWithPrometheus('every selector in the alert rules matches real series', async t => {
  const selectors = alertRules.flatMap(
    ({ expr }) => expr.match(/\b(gossip_raft_\w+|up)(\{.*?\})?/g) ?? [],
  );
  t.true(selectors.length >= alertRules.length);
  // The series of a condition exists only while it holds. The next test makes one hold.
  const toCode = (selector: string) => /^gossip_raft_condition\{code="(\w+)"/.exec(selector)?.[1];
  const unknownCodes = selectors
    .flatMap(selector => toCode(selector) ?? [])
    .filter(code => !(code in conditionRegistry));
  t.deepEqual(unknownCodes, []);
  t.deepEqual(await findEmptyQueries(selectors.filter(selector => !toCode(selector))), []);
  const quiet =
    'Unavailable|NoMetrics|QueueBacklog|IdempotencyWindowShort|CertificateExpiring|StateDiverged';
  await until(
    'no false alerts',
    async () => (await query(`ALERTS{alertname=~"GossipRaft(${quiet})"}`)).length === 0,
  );
});

testWithPrometheus('killing a server makes the alerts about it pending', async t => {
  await gateway.cluster.kill('n1');
  const alerts = [
    'ALERTS{alertname="GossipRaftServerDown", server="n1"}',
    'ALERTS{alertname="GossipRaftNoFaultTolerance"}',
    'gossip_raft_condition{code="serverUnreachable", server="n1"}',
  ];
  for (const alert of alerts) await until(alert, async () => (await query(alert)).length === 1);
  t.deepEqual(await query('gossip_raft_server_up{server="n1"}'), [0]);
});
