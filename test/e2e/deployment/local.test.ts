import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { runCli } from '../../fixtures/cli-runner.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';
import {
  createAdminClient,
  createDirectory,
  editConfiguration,
  run,
  writeCounterMachine,
} from './support.ts';

async function prepare(t: ExecutionContext) {
  const directory = createDirectory();
  const [port, httpPort] = await freePorts(2);
  const deploy = (...args: string[]) =>
    run('scripts/deploy_local.sh', '--from', '.', '--dir', directory, ...args);
  t.teardown(async () => {
    await deploy('--stop');
    rmSync(directory, { recursive: true });
  });
  return {
    directory,
    deploy,
    port,
    httpPort,
    ports: [`--port=${port}`, `--http-port=${httpPort}`],
  };
}

test.serial(
  'deploy_local.sh starts a cluster with TLS, and a rerun applies configuration changes but rejects a changed dataDirectory',
  async t => {
    const { directory, deploy, httpPort, ports } = await prepare(t);
    const client = createAdminClient(directory);
    const origin = `https://127.0.0.1:${httpPort}`;
    await deploy('1', ...ports);
    t.true(await client.put(origin, 'greeting', 'hello'));

    const path = join(directory, 'cluster-configuration.json');
    const document: object = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(path, JSON.stringify({ ...document, dataDirectory: './elsewhere' }));
    await t.throwsAsync(deploy(), { message: /dataDirectory changed/ });
    writeFileSync(path, JSON.stringify({ ...document, limits: { bodyMaxBytes: 100 } }));
    await deploy();
    t.is(await client.get(origin, 'greeting'), 'hello');
    t.false(await client.put(origin, 'greeting', 'x'.repeat(200)));
  },
);

test.serial(
  'deploy_local.sh refuses to redeploy a cluster without TLS unless --insecure is passed again',
  async t => {
    const { deploy, httpPort, ports } = await prepare(t);
    t.regex(await deploy('1', '--insecure', ...ports), /Warning/);
    t.is((await fetch(`http://127.0.0.1:${httpPort}/v1/cluster`)).status, 200);
    await t.throwsAsync(deploy(), { message: /is not secured/ });
  },
);

test.serial(
  'after a restore at a new address, the script and doctor warn until the certificate names it',
  async t => {
    const { directory, deploy, port, httpPort, ports } = await prepare(t);
    const cli = async (...args: string[]) => (await runCli(args, { cwd: directory })).stdout;
    const [client, origin] = [createAdminClient(directory), `https://127.0.0.1:${httpPort}`];
    const asAdmin = ['--token-file', 'admin.token'];
    const backup = join(directory, 'backup');
    await deploy('1', ...ports);
    t.true(await client.put(origin, 'greeting', 'hello'));
    await cli('backup', backup, ...asAdmin);
    await deploy('--stop');
    await t.throwsAsync(deploy('--restore', backup), { message: /already has a server/ });
    await t.throwsAsync(deploy('--restore', 'README.md'), { message: /is not a backup/ });
    rmSync(join(directory, 'servers'), { recursive: true });

    editConfiguration(directory, { nodes: { n0: `127.0.0.3:${port}` } });
    const warning =
      /certificate of n0 does not name its address 127\.0\.0\.3.*tls issue server n0/s;
    const doctor = () => cli('doctor', '--url', origin, '--ca', 'tls/ca.pem', ...asAdmin);
    t.regex(await deploy('--restore', backup), warning);
    t.is(await client.get(origin, 'greeting'), 'hello');
    t.regex(await doctor(), warning);
    await cli('tls', 'issue', 'server', 'n0');
    t.notRegex(await deploy(), warning);
    await until('doctor to accept the certificate', async () =>
      /^ok +certificates/m.test(await doctor()),
    );
  },
);

test.serial(
  '--etcd and --machine are remembered, and a faulty value restarts no server',
  async t => {
    const { directory, deploy, httpPort, ports } = await prepare(t);
    const [etcdPort] = await freePorts(1);
    const [client, origin] = [createAdminClient(directory), `https://127.0.0.1:${httpPort}`];
    const readVersion = () => client.request(`https://127.0.0.1:${etcdPort}/version`);
    const file = writeCounterMachine(directory, 1);
    await deploy('1', ...ports, `--etcd=${etcdPort}`, '--machine', file);
    t.is(await client.count(origin), 1);
    await t.throwsAsync(deploy(`--etcd=${httpPort}`), { message: /already uses port/ });
    await t.throwsAsync(deploy('--machine', 'none.mjs'), { message: /none.mjs does not exist/ });
    writeFileSync(file, 'export default {');
    await t.throwsAsync(deploy(), { message: /cannot bundle.*counter.mjs:1:/s });
    writeFileSync(file, 'export const other = 1;');
    await t.throwsAsync(deploy(), { message: /has no default export/ });
    writeCounterMachine(directory, 1);
    t.notRegex(await deploy(), /start the process/);

    writeCounterMachine(directory, 10);
    await deploy();
    t.is(await client.count(origin), 11);
    t.true((await readVersion()).ok);
    rmSync(file);
    await deploy('--no-etcd', '--no-machine');
    await t.throwsAsync(readVersion(), { code: 'ECONNREFUSED' });
  },
);
