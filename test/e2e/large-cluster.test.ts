import test from 'ava';
import type { DiagnosticsBody } from '../../src/api/cluster/diagnostics-body.ts';
import type { Cluster } from '../../src/console/model/cluster-types.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* The smallest cluster without a full mesh: three voters and three non-voters, with TLS. */

const timeoutMs = 90_000;
const scope = new TeardownScope();
let cluster: TestCluster;

test.before(async () => {
  const options = { count: 6, nonVoters: 3, security: 'require', timing: 'default' } as const;
  cluster = await TestCluster.create(scope, options);
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  const isHealthy = async () => (await cluster.view().catch(() => undefined))?.health === 'GREEN';
  await until('the cluster is healthy', isHealthy, timeoutMs).catch(cause => {
    throw new Error(cluster.ids.map(id => cluster.output(id)).join('\n'), { cause });
  });
});
test.after.always(() => scope.end());

const diagnose = async () => (await cluster.get<DiagnosticsBody>('/v1/diagnostics')).body;

test.serial('unused links close, and status reports them as unprobed rather than down', async t => {
  const { health, members } = await until(
    'every non-voter has an unused link, and none is down',
    async () => {
      const { body } = await cluster.get<Cluster>('/v1/cluster?details=true');
      const isSparse = body.members.every(
        ({ gossip, standing }) =>
          gossip?.every(({ direct, probed }) => direct || !probed) &&
          (standing === 'voter' || gossip.some(({ probed }) => !probed)),
      );
      return isSparse && body.health === 'GREEN' && body;
    },
    timeoutMs,
  );
  t.is(health, 'GREEN');
  t.true(members.every(({ following }) => following));
  await until(
    'n5 keeps at most two links',
    async () => {
      const { body } = await cluster.get<{ connected_peers: string[] }>('/v1/gossip?server=n5');
      return body.connected_peers.length <= 2;
    },
    timeoutMs,
  );
});

test.serial('doctor opens unused links to check them', async t => {
  const { checks } = await until(
    'no reachability findings',
    async () => {
      const report = await diagnose();
      return report.findings.every(({ check }) => check !== 'reachability') && report;
    },
    timeoutMs,
  );
  const { summary = '' } = checks.find(({ check }) => check === 'reachability') ?? {};
  const [, working, checked] = /(\d+) of (\d+) (?:checked )?links/.exec(summary) ?? [];
  t.is(working, checked);
  t.true(Number(checked) >= 4 * cluster.ids.length, summary);
});

test.serial('the leader registers the new certificate of every non-voter', async t => {
  const countRegistrations = (name: string): number =>
    cluster.ids
      .flatMap(id => cluster.output(id).split('\n'))
      .filter(line => new RegExp(`registered the certificate \\w+ of ${name}`).test(line)).length;
  const names = [...cluster.nonVoters];
  await until('the first certificates', () => names.every(name => countRegistrations(name) > 0));
  for (const name of names) await cluster.security.issue({ kind: 'server', name });
  await until('the new certificates', () => names.every(name => countRegistrations(name) > 1));
  t.pass();
});

test.serial('a stopped non-voter degrades the cluster, but does not affect readiness', async t => {
  await cluster.kill('n5');
  const { reason, survives } = await until('only n5 is reported', async () => {
    const view = await cluster.view();
    return view.reason === 'n5 cannot be reached' && view;
  });
  t.is(survives, 1, reason);
  await until('/readyz reports healthy voters', async () => {
    const { body } = await cluster.get<{ health?: string }>('/readyz');
    return body.health === 'GREEN';
  });
  const { findings } = await diagnose();
  t.true(findings.some(({ code, servers }) => code === 'serverUnreachable' && servers[0] === 'n5'));
});
