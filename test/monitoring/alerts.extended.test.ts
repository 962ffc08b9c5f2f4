import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { stringify } from 'yaml';
import { generatedAlerts } from '../docs/condition-reference.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { alertRules, alertsFile } from './monitoring-files.ts';

/** Samples in promtool's notation, one per minute, by series. Both gateways report them. */
type Series = Readonly<Record<string, string>>;
type Labels = Readonly<Record<string, string>>;

const job = 'gossip-raft';
const minutes = 30;
const constant = (value: number): string => `${value}x${minutes}`;
const growing = (perMinute: number): string => `0+${perMinute}x${minutes}`;

/** A histogram whose samples all lie between two bounds. */
const histogram = (name: string, lower: number, upper: number): Series => ({
  [`${name}_bucket{server="n0",le="${lower}"}`]: constant(0),
  [`${name}_bucket{server="n0",le="${upper}"}`]: growing(100),
  [`${name}_bucket{server="n0",le="+Inf"}`]: growing(100),
});

const healthy: Series = {
  'up{}': constant(1),
  'health{}': constant(2),
  'survives{}': constant(1),
  'term{}': constant(1),
  ...Object.fromEntries(['n0', 'n1', 'n2'].map(id => [`server_up{server="${id}"}`, constant(1)])),
  'server_index{server="n0",kind="commit"}': growing(100_000),
  // 30 seconds behind.
  'server_index{server="n1",kind="applied"}': `0 50000+100000x${minutes}`,
  'server_memory_quota_warning{server="n0"}': constant(0),
  // A short-lived certificate that is not due for renewal.
  'server_certificate_validity_seconds{server="n0",kind="server"}': constant(3600),
  'server_machine{server="n0",machine="custom",figure="diverged"}': constant(0),
  'server_idempotency_window_seconds{server="n0"}': constant(3600),
  'writes_refused_total{}': constant(5),
  'http_request_seconds_count{route="/put_all",status="2xx"}': growing(1000),
  'http_request_seconds_count{route="/put_all",status="5xx"}': growing(10),
  'queue_oldest_ready_seconds{queue="mail"}': constant(60),
};
const serverDown: Series = { 'server_up{server="n1"}': constant(0), 'survives{}': constant(0) };

/** Each scenario changes the healthy series, and lists all alerts that must then be firing. */
const scenarios: Readonly<
  Record<string, readonly [Series, Readonly<Record<string, readonly Labels[]>>]>
> = {
  'a healthy cluster': [
    {
      ...histogram('server_disk_sync_seconds', 0.1, 0.25),
      ...histogram('server_commit_seconds', 0.25, 0.5),
    },
    {},
  ],
  'a rolling restart that ends now': [
    {
      'term{}': '1x26 2 3 4 4',
      'health{}': '2x26 1 1 1 0',
      'survives{}': '1x26 0x3',
      'server_up{server="n1"}': '1x28 0 0',
    },
    {},
  ],
  'one gateway is cut off from the cluster': [
    {
      'health{instance="b"}': constant(0),
      'survives{instance="b"}': constant(0),
      'server_up{instance="b",server="n1"}': constant(0),
    },
    {},
  ],
  'a cluster of two servers': [{ 'server_up{server="n2"}': '_', 'survives{}': constant(0) }, {}],
  'no leader': [{ 'health{}': constant(0), 'survives{}': constant(0) }, { Unavailable: [{}] }],
  'all gateways are down': [{ 'up{}': constant(0) }, { NoMetrics: [{}] }],
  'one gateway is down': [
    { 'up{instance="b"}': constant(0) },
    { GatewayDown: [{ instance: 'b' }] },
  ],
  'a server is down': [
    {
      ...serverDown,
      'health{}': constant(1),
      'server_index{server="n1",kind="applied"}': constant(0),
    },
    { ServerDown: [{ server: 'n1' }], NoFaultTolerance: [{}], Degraded: [{}] },
  ],
  'an election every two minutes': [
    { 'term{}': '1x19 2 2 3 3 4 4 5 5 6 6 7' },
    { FrequentElections: [{}] },
  ],
  'a follower applies slowly': [
    { 'server_index{server="n1",kind="applied"}': growing(50_000) },
    { ReplicationLag: [{ server: 'n1' }] },
  ],
  'an overdue backup': [
    { 'condition{code="backupOverdue",server="",severity="warning"}': constant(1) },
    { BackupOverdue: [{}] },
  ],
  'a stuck consumer': [
    { 'condition{code="consumerStuck",server="",severity="warning"}': constant(1) },
    { ConsumerStuck: [{}] },
  ],
  'an overtaken consumer': [
    { 'condition{code="consumerOvertaken",server="",severity="warning"}': constant(1) },
    { ConsumerOvertaken: [{}] },
  ],
  'finished jobs that fill the quota': [
    { 'condition{code="keptJobsLarge",server="",severity="warning"}': constant(1) },
    { KeptJobsLarge: [{}] },
  ],
  'a dead job that holds its group': [
    { 'condition{code="groupHeld",server="",severity="warning"}': constant(1) },
    { GroupHeld: [{}] },
  ],
  'a size limit that overrides a rule': [
    { 'condition{code="retentionSizeLimit",server="",severity="warning"}': constant(1) },
    { RetentionSizeLimit: [{}] },
  ],
  'a slow disk': [
    histogram('server_disk_sync_seconds', 0.25, 0.5),
    { SlowDisk: [{ server: 'n0' }] },
  ],
  'slow commits': [histogram('server_commit_seconds', 0.5, 1), { SlowCommits: [{}] }],
  'a nearly full quota': [
    { 'server_memory_quota_warning{server="n0"}': constant(1) },
    { MemoryQuotaNearlyFull: [{}] },
  ],
  'an expiring certificate': [
    { 'condition{code="certificateExpiring",server="n0"}': constant(1) },
    { CertificateExpiring: [{ server: 'n0' }] },
  ],
  'a diverged state machine': [
    { 'server_machine{server="n0",machine="custom",figure="diverged"}': constant(1) },
    { StateDiverged: [{ server: 'n0' }] },
  ],
  'an overloaded gateway': [
    { 'writes_refused_total{instance="b"}': growing(1) },
    { WritesRejected: [{ instance: 'b' }] },
  ],
  'failing requests': [
    { 'http_request_seconds_count{route="/put_all",status="5xx"}': growing(100) },
    { RequestErrors: [{}] },
  ],
  'a short idempotency window': [
    { 'server_idempotency_window_seconds{server="n0"}': constant(700) },
    { IdempotencyWindowShort: [{}] },
  ],
  'a queue without workers': [
    { 'queue_oldest_ready_seconds{queue="mail"}': growing(60) },
    { QueueBacklog: [{ queue: 'mail' }] },
  ],
  ...Object.fromEntries(
    generatedAlerts.map(({ code, name }) => [
      `the condition ${code}`,
      [
        { [`condition{code="${code}",server="n0",severity="error"}`]: constant(1) },
        { [name.replace('GossipRaft', '')]: [{ server: 'n0' }] },
      ],
    ]),
  ),
};

/** Gives each series to the gateways `a` and `b`, unless it names one. Later series win. */
function toInputSeries(series: Series): object[] {
  const valuesBySeries = new Map<string, string>();
  for (const [name, values] of Object.entries(series)) {
    const named = /instance="(\w)",?/.exec(name);
    const prefix = name.startsWith('up{') ? '' : 'gossip_raft_';
    for (const instance of named === null ? ['a', 'b'] : [named[1]]) {
      const labelled = name
        .replace(named?.[0] ?? '', '')
        .replace('{', `{job="${job}",instance="${instance}",`);
      valuesBySeries.set(`${prefix}${labelled}`, values);
    }
  }
  return [...valuesBySeries].map(([name, values]) => ({ series: name, values }));
}

function toSamples(alerts: Readonly<Record<string, readonly Labels[]>>): object[] {
  return Object.entries(alerts).flatMap(([name, labelSets]) =>
    labelSets.map(labels => {
      const pairs = Object.entries({ alertname: `GossipRaft${name}`, job, ...labels });
      return { labels: `{${pairs.map(([key, value]) => `${key}="${value}"`).join()}}`, value: 1 };
    }),
  );
}

testUnless(missingProgram('promtool'))(
  'each scenario fires exactly its alerts in promtool test rules',
  async t => {
    const tests = Object.entries(scenarios).map(([name, [series, alerts]]) => ({
      name,
      interval: '1m',
      input_series: toInputSeries({ ...healthy, ...series }),
      promql_expr_test: [
        {
          expr: 'sum without (alertstate, severity) (ALERTS{alertstate="firing"})',
          eval_time: `${minutes}m`,
          exp_samples: toSamples(alerts),
        },
      ],
    }));
    const file = join((await TestCluster.create(t, { count: 0 })).folder, 'tests.yaml');
    writeFileSync(file, stringify({ rule_files: [alertsFile], evaluation_interval: '1m', tests }));
    for (const args of [
      ['check', 'rules', alertsFile],
      ['test', 'rules', file],
    ]) {
      const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' });
      t.is(status, 0, stdout + stderr);
    }
  },
);

test('every alert has a scenario, a severity, a summary and a description', t => {
  const tested = Object.values(scenarios).flatMap(([, alerts]) => Object.keys(alerts));
  for (const { alert, labels, annotations } of alertRules) {
    t.true(tested.includes(alert.replace('GossipRaft', '')), alert);
    t.regex(labels.severity, /^(warning|critical)$/);
    t.deepEqual(Object.keys(annotations), ['summary', 'description']);
  }
});
