import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { runCli } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { testOnLinux } from '../fixtures/prerequisites.ts';
import { startProgram } from '../fixtures/programs.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { bothWaysPattern } from '../security/listen-cases.ts';
import { createScratchFolder } from '../security/scratch.ts';

/* 0.0.0.0 stands for a LAN address here, because every machine has it. */

const fileName = 'cluster-configuration.json';

const start = (t: ExecutionContext, cwd: string, line: string, variables: object = {}) =>
  startProgram(t, [process.execPath, resolve('dist/main.js'), ...line.split(' ')], {
    cwd,
    env: { ...process.env, ...variables },
  });

test.serial('without a security section, no command opens a port or writes a file', async t => {
  const [port, etcdPort] = await freePorts(2);
  const [local, open] = [{ n0: `localhost:${port}` }, { n0: `0.0.0.0:${port}` }];
  const rows: readonly [string, object, object?][] = [
    ['server n0', { nodes: open }],
    ['dev', { nodes: open }],
    ['server n0 --bind ::', { nodes: local }],
    ['server n0', { nodes: local }, { GOSSIP_RAFT_BIND: '0.0.0.0' }],
    ['dev --net-iface 0.0.0.0', { nodes: local }],
    ['server n0 --http 0 --host 0.0.0.0', { nodes: local }],
    [`server n0 --etcd ${etcdPort} --host [::]`, { nodes: local }],
    ['server n0', { nodes: local, workloads: { gatewayHost: '0.0.0.0' } }],
    ['client 0 --host 0.0.0.0', { nodes: local }],
  ];
  for (const [line, configuration, env = {}] of rows) {
    const cwd = createScratchFolder(t);
    writeFileSync(join(cwd, fileName), JSON.stringify(configuration));
    const program = start(t, cwd, line, env);
    await program.waitFor(bothWaysPattern);
    t.is((await program.exited)[0], 1, line);
    t.deepEqual(readdirSync(cwd), [fileName], line);
  }
});

test.serial('an XML file declares its network trusted, and keeps that when imported', async t => {
  const cwd = createScratchFolder(t);
  const [port] = await freePorts(1);
  const write = (security: string): void =>
    writeFileSync(
      join(cwd, 'n1.xml'),
      `<ClusterConfig><MyID>1</MyID><ListenerAddress>0.0.0.0:${port}</ListenerAddress>
      <ElectionTimeout>400000000</ElectionTimeout><HeartbeatTimeout>50000000</HeartbeatTimeout>
      <CommitTimeout>50000000</CommitTimeout>${security}</ClusterConfig>`,
    );
  const serve = ['server', '--config', 'n1.xml'];
  write('<Security><Mode>require</Mode></Security>');
  t.regex((await runCli(serve, { cwd })).stderr, /Security: expected <Mode>off<\/Mode>/);
  write('');
  const [element = ''] =
    /<Security>.*<\/Security>/.exec((await runCli(serve, { cwd })).stderr) ?? [];
  write(element);
  await start(t, cwd, serve.join(' ')).waitFor(/listens on 0\.0\.0\.0/);
  await runCli(['config', 'import', 'n1.xml'], { cwd });
  t.like(JSON.parse(readFileSync(join(cwd, fileName), 'utf8')), { security: { mode: 'off' } });
});

test.serial('a loopback cluster refuses a LAN member until its file has the section', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const path = join(cluster.folder, 'n0.json');
  const [port] = await freePorts(1);
  const address = `0.0.0.0:${port}`;
  const response = await cluster.send('PUT', '/v1/members/n1', JSON.stringify({ address }));
  t.regex(JSON.parse(response.body).detail, bothWaysPattern);

  const document = JSON.parse(readFileSync(path, 'utf8'));
  document.nodes.n1 = address;
  writeFileSync(path, JSON.stringify(document));
  await until('the refusal', () => bothWaysPattern.test(cluster.output('n0')));
  t.is((await cluster.put([{}])).status, 200);
  t.is((await cluster.view()).members.length, 1);

  writeFileSync(path, JSON.stringify({ ...document, security: { mode: 'off' } }));
  await until('the new member', () =>
    cluster.output('n0').includes('accepted a membership change'),
  );
});

testOnLinux('several loopback addresses').serial(
  'security init and its copies secure a stopped cluster that has data',
  async t => {
    const root = createScratchFolder(t);
    const [port, httpPort] = await freePorts(2);
    const hosts = { n0: '127.0.0.2', n1: '127.0.0.3', n2: '127.0.0.4' };
    const nodes = Object.fromEntries(
      Object.entries(hosts).map(([id, ip]) => [id, `${ip}:${port}`]),
    );
    for (const machine of ['operator', ...Object.values(hosts)]) {
      mkdirSync(join(root, machine));
      const configuration = { nodes, security: { mode: 'off' } };
      writeFileSync(join(root, machine, fileName), JSON.stringify(configuration));
    }
    const cwd = join(root, 'operator');
    // Like another machine, the operator must not see which folders have claimed the ports.
    const env = { TMPDIR: cwd };
    const cli = (line: string) => runCli(line.split(' '), { cwd, env });
    const startAll = async () => {
      const servers = Object.entries(hosts).map(([id, ip]) =>
        start(t, join(root, ip), `server ${id} --http ${httpPort} --host ${ip}`),
      );
      await Promise.all(servers.map(server => server.waitFor(/listens on http/)));
      return servers;
    };
    const unsecured = await startAll();
    await until('a write', async () => (await cli('kv SET secret payroll')).code === 0);
    await Promise.all(unsecured.map(server => server.stop()));

    const copies = (await cli('security init')).stdout.match(/tar -cf.*/g) ?? [];
    t.is(copies.length, 3);
    const ssh = 'ssh() { cd "../$1" && shift && "$@"; }';
    for (const copy of copies)
      execFileSync('sh', ['-c', `${ssh}; ${copy.replace('DIR', '.')}`], { cwd });
    t.deepEqual(readdirSync(join(root, hosts.n1, 'tls'), { recursive: true }).sort(), [
      ...['ca.pem', 'servers', 'servers/n1.key', 'servers/n1.pem'],
    ]);
    t.is(statSync(join(root, hosts.n1, 'tls/servers/n1.key')).mode & 0o777, 0o600);

    await startAll();
    const read = () => cli('kv GET secret --token-file admin.token');
    await until('the value', async () => (await read()).stdout.includes('payroll'));
    const url = `https://${hosts.n2}:${httpPort}`;
    const overHttps = `kv GET secret --url ${url} --ca tls/ca.pem`;
    t.regex((await cli(`${overHttps} --token-file admin.token`)).stdout, /payroll/);
    for (const line of ['kv GET secret', overHttps]) t.regex((await cli(line)).stderr, /token/);
    t.is((await fetch(`http://${hosts.n0}:${httpPort}/v1/kv/secret`)).status, 400);
  },
);

test.serial('security init does not cut off the clients of a running cluster', async t => {
  const { folder } = await TestCluster.start(t, { count: 1 });
  await runCli(['security', 'init', '--config', 'n0.json'], { cwd: folder });
  t.is(JSON.parse(readFileSync(join(folder, 'n0.json'), 'utf8')).security.mode, 'accept');
});
