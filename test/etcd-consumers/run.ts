import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EtcdApiCluster } from '../fixtures/etcd-api-cluster.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { startProgram } from '../fixtures/programs.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';

/*
 * `npm run consumers` runs the etcd consumers that are too heavy for CI, each with our
 * leader killed midway. It needs Debian's python3-etcd3, patroni, python3-etcd and postgresql.
 */

const scope = new TeardownScope();

async function runPythonClient(ours: EtcdApiCluster): Promise<void> {
  // This client takes one endpoint, so it gets a server that survives.
  const leader = await ours.leaderEndpoint();
  const follower = ours.endpoints.find(endpoint => endpoint !== leader) ?? '';
  const env = { ...process.env, PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION: 'python' };
  const command = ['/usr/bin/python3', 'test/etcd-consumers/python_client.py', follower];
  const python = startProgram(scope, command, { env });
  await python.waitFor(/kill the leader/);
  await ours.killLeader(async () => {
    python.child.stdin?.end('\n');
    await python.waitFor(/passed/);
  });
}

/** PostgreSQL refuses to run as root. */
function findUnprivilegedUser(): { uid?: number; gid?: number } {
  const id = (flag: string) => Number(execFileSync('id', [flag, 'postgres']));
  return process.getuid?.() === 0 ? { uid: id('-u'), gid: id('-g') } : {};
}

async function startPatroni(name: string, folder: string, endpoints: readonly string[]) {
  const [rest, postgres] = (await freePorts(2)).map(port => `127.0.0.1:${port}`);
  const bin = `/usr/lib/postgresql/${readdirSync('/usr/lib/postgresql').at(-1)}/bin`;
  const configuration = {
    ...{ scope: 'demo', name, etcd3: { hosts: endpoints.join() }, watchdog: { mode: 'off' } },
    restapi: { listen: rest, connect_address: rest },
    bootstrap: { dcs: { ttl: 20, loop_wait: 2, retry_timeout: 8 }, initdb: ['no-sync'] },
    postgresql: {
      ...{ listen: postgres, connect_address: postgres, bin_dir: bin },
      ...{ data_dir: join(folder, name), pgpass: join(folder, `${name}.pgpass`) },
      parameters: { unix_socket_directories: folder },
      authentication: {
        superuser: { username: 'postgres' },
        replication: { username: 'replicator', password: 'replicator' },
      },
    },
  };
  writeFileSync(join(folder, `${name}.yml`), JSON.stringify(configuration));
  const options = { ...findUnprivilegedUser(), cwd: folder, env: { PATH: '/usr/bin:/bin' } };
  const patroni = startProgram(scope, ['patroni', `${name}.yml`], options);
  const crash = async (): Promise<void> => {
    await patroni.stop();
    const args = ['stop', '--mode=immediate', `--pgdata=${name}`];
    await startProgram(scope, [`${bin}/pg_ctl`, ...args], options).exited;
  };
  scope.teardown(crash);
  const hasRole = (role: string) =>
    fetch(`http://${rest}/${role}`).then(
      ({ ok }) => ok,
      () => false,
    );
  const waitForRole = (role: string) =>
    until(`${name} to be ${role}`, () => hasRole(role), 120_000);
  const query = (sql: string) =>
    execFileSync(`${bin}/psql`, [`postgresql://postgres@${postgres}`, '-Atc', sql]).toString();
  return { ...patroni, crash, hasRole, waitForRole, query };
}

async function runPatroni(ours: EtcdApiCluster): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-patroni-'));
  scope.teardown(() => rmSync(folder, { recursive: true, force: true }));
  chmodSync(folder, 0o777);
  const first = await startPatroni('p0', folder, ours.endpoints);
  await first.waitForRole('primary');
  first.query('create table notes as select 42 as answer');
  const second = await startPatroni('p1', folder, ours.endpoints);
  await second.waitForRole('replica');

  const countRenewals = () => first.output().split('the leader with the lock').length;
  await ours.killLeader(async () => {
    const before = countRenewals();
    await until('the primary to renew its lock', () => countRenewals() >= before + 3, 60_000);
    assert.ok(await first.hasRole('primary'));
  });
  assert.doesNotMatch(first.output(), /demot/i);

  await first.crash();
  await second.waitForRole('primary');
  assert.equal(second.query('select answer from notes'), '42\n');
}

try {
  const ours = await EtcdApiCluster.start(scope);
  await runPythonClient(ours);
  process.stdout.write('python3-etcd3: passed\n');
  await runPatroni(ours);
  process.stdout.write('Patroni with a PostgreSQL failover: passed\n');
} finally {
  await scope.end();
}
