import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { Podman } from '../../fixtures/podman.ts';
import { until } from '../../fixtures/until.ts';
import { SshHosts } from './ssh-hosts.ts';
import {
  createAdminClient,
  createDirectory,
  createRelease,
  rerunIsolated,
  run,
  writeCounterMachine,
} from './support.ts';

if (isIsolated) {
  const podman = new Podman();
  const hosts = new SshHosts(podman);
  const directory = join(createDirectory(), 'cluster');
  const client = createAdminClient(directory);
  const origin = (index: number): string => `https://${hosts.addresses[index % 3]}:8081`;
  const script = 'scripts/deploy_remote.sh';
  const flags = ['--ssh-config', hosts.sshConfig, '--dir', directory, '--from', '.'];
  const targets = ['admin@10.77.0.2', 'root@10.77.1.2', `root@10.77.2.2=${hosts.addresses[2]}`];
  const deploy = (...args: string[]) => run(script, ...flags, ...targets, ...args);
  const onAll = (command: string) => Promise.all([0, 1, 2].map(i => hosts.exec(i, command)));
  const listPids = () => onAll("pgrep -u gossip-raft -f 'main.js server' || true");
  const nextRelease = createRelease("console.log('next release')");

  test.before(async () => {
    await podman.open();
    await hosts.start();
  });
  // The files disappear with the namespace.
  test.after.always(() => podman.run('rm', '--all', '--force').finally(() => podman.stop()));

  test.serial(
    'a remote deployment changes nothing in a dry run or when a host fails its preflight check',
    async t => {
      t.regex(await deploy('--dry-run'), /n0 .*start the systemd unit\nn1 .*start the process/);
      await hosts.setReachable(2, false);
      await t.throwsAsync(run(script, ...flags, 'guest@10.77.0.2', ...targets.slice(1)), {
        message: /n0 .*allow sudo.*n2 \(root@10.77.2.2\) is unreachable.*Nothing was changed/s,
      });
      await t.throwsAsync(deploy(), { message: /A new or restored cluster needs every host/ });
      await hosts.setReachable(2, true);
      t.false(existsSync(directory));
      t.deepEqual(await onAll('test -e /opt/gossip-raft; echo $?'), ['1', '1', '1']);
    },
  );

  test.serial(
    'deploy_remote.sh deploys a cluster with TLS and authentication to three hosts, one of them behind NAT',
    async t => {
      t.notRegex(await deploy(), /grt_|PRIVATE KEY/);
      t.true(await client.put(origin(0), 'greeting', 'hello'));
      t.is(await client.get(origin(2), 'greeting'), 'hello');
      t.true(await client.isHealthy(origin(2)));
      t.is((await client.request(`${origin(1)}/v1/kv/greeting`, { headers: {} })).status, 401);
      for (const pids of await listPids()) t.regex(pids, /^\d+$/);
    },
  );

  test.serial("the only secret deployed to a host is that host's own private key", async t => {
    const find = "grep -rlE --exclude-dir=releases 'PRIVATE KEY|grt_' /opt/gossip-raft";
    t.deepEqual(
      await onAll(`${find} | xargs stat -c '%n %U %a'`),
      [0, 1, 2].map(index => `/opt/gossip-raft/tls/servers/n${index}.key gossip-raft 600`),
    );
  });

  test.serial(
    'repeating an unchanged deployment restarts no server, even if the hosts are listed in another order',
    async t => {
      const pidsBefore = await listPids();
      await run(script, ...flags, ...targets.toReversed());
      t.deepEqual(await listPids(), pidsBefore);
    },
  );

  test.serial(
    'the deploy script rejects arguments that conflict with the already deployed cluster',
    async t => {
      await t.throwsAsync(deploy('--dir', createDirectory()), { message: /another deployment/ });
      await t.throwsAsync(deploy('--insecure'), { message: /is secured/ });
      await t.throwsAsync(deploy('--prefix', '/srv/raft'), { message: /--prefix differs/ });
      await t.throwsAsync(deploy('10.77.0.2:22'), { message: /invalid host/ });
    },
  );

  test.serial(
    'while a host is dead, a certificate reaches the others, but nothing restarts',
    async t => {
      const pidsBefore = await listPids();
      const deployOthers = (...args: string[]) =>
        run(script, ...flags, ...targets.slice(0, 2), ...args);
      const expectNewCertificate = async (copy: () => Promise<unknown>) => {
        const config = join(directory, 'cluster-configuration.json');
        await run(
          process.execPath,
          'dist/main.js',
          'tls',
          'issue',
          'server',
          'n1',
          '--config',
          config,
        );
        await copy();
        const issued = readFileSync(join(directory, 'tls/servers/n1.pem'), 'utf8');
        t.is(await hosts.exec(1, 'cat /opt/gossip-raft/tls/servers/n1.pem'), issued.trim());
      };
      await hosts.exec(2, `kill -KILL ${pidsBefore[2]}`);
      await hosts.setReachable(2, false);
      await expectNewCertificate(() =>
        t.throwsAsync(deploy(), { message: /n2 .* is unreachable.*Only the other hosts/s }),
      );
      await expectNewCertificate(async () =>
        t.regex(await deployOthers(), /Warning: n2 .* missing/),
      );
      for (const attempt of [deploy, deployOthers])
        await t.throwsAsync(attempt('--from', nextRelease), {
          message: /n2 .*needs every host.*Nothing was changed/s,
        });
      await hosts.setReachable(2, true);
      await deploy();
      t.deepEqual((await listPids()).slice(0, 2), pidsBefore.slice(0, 2));
    },
  );

  test.serial('systemd keeps the server when the kernel kills one of its services', async t => {
    t.is(
      await hosts.exec(0, 'systemctl show --property=OOMPolicy gossip-raft'),
      'OOMPolicy=continue',
    );
  });

  test.serial('--etcd and --machine take effect on every host', async t => {
    await deploy('--etcd', '2379', '--machine', writeCounterMachine(directory, 1));
    for (const [index, address] of hosts.addresses.entries()) {
      t.is(await client.count(origin(index)), index + 1);
      t.regex(await (await client.request(`https://${address}:2379/version`)).text(), /etcdserver/);
    }
  });

  test.serial(
    'deploy_remote.sh removes and re-adds a server after configuration edits without restarting the other servers',
    async t => {
      const pidsBefore = await listPids();
      const path = join(directory, 'cluster-configuration.json');
      const original = readFileSync(path, 'utf8');
      const { nodes, ...rest } = JSON.parse(original);
      writeFileSync(path, JSON.stringify({ ...rest, nodes: { ...nodes, n2: undefined } }));
      await run(script, ...flags, ...targets.slice(0, 2));
      await until('n2 to exit', async () => (await listPids())[2] === '');
      await hosts.exec(2, 'rm -r /opt/gossip-raft');
      writeFileSync(path, original);
      await run(process.execPath, 'dist/main.js', 'tls', 'issue', 'server', 'n2', '--config', path);
      await deploy();
      t.is(await client.get(origin(2), 'greeting'), 'hello');
      t.deepEqual((await listPids()).slice(0, 2), pidsBefore.slice(0, 2));
    },
  );

  test.serial(
    'deploying a release that crashes takes down only one server and is rolled back',
    async t => {
      const pidsBefore = await listPids();
      await t.throwsAsync(deploy('--from', createRelease("throw new Error('broken build')")), {
        message: /the server exited.*broken build/s,
      });
      t.is((await listPids()).filter((pid, index) => pid === pidsBefore[index]).length, 2);
      await deploy();
      await until('a healthy cluster', () => client.isHealthy(origin(0)));
    },
  );

  test.serial(
    'deploy_remote.sh aborts an upgrade without restarting any server when one server is unresponsive',
    async t => {
      const pidsBefore = await listPids();
      await hosts.exec(2, `kill -STOP ${pidsBefore[2]}`);
      await t.throwsAsync(deploy('--from', nextRelease, '--timeout', '1'), {
        message: /not healthy after 1 s/,
      });
      await hosts.exec(2, `kill -CONT ${pidsBefore[2]}`);
      t.deepEqual(await listPids(), pidsBefore);
    },
  );

  /** Starts an upgrade. At the first restart, another host becomes unreachable. */
  const interruptUpgrade = async () => {
    const child = spawn(script, [...flags, ...targets, '--from', nextRelease]);
    const ended = Promise.all([text(child.stderr), once(child, 'close')]);
    let lost = -1;
    for await (const line of createInterface(child.stdout)) {
      if (lost >= 0 || !line.includes('restart')) continue;
      lost = line.startsWith('n2') ? 1 : 2;
      await hosts.setReachable(lost, false);
    }
    const [stderr] = await ended;
    if (lost >= 0) await hosts.setReachable(lost, true);
    return { lost, stderr, code: child.exitCode };
  };

  test.serial(
    'rerunning the deploy script completes an interrupted upgrade, and no write fails',
    async t => {
      const upgrade = { isRunning: true };
      const write = async (): Promise<number> => {
        let count = 0;
        for (; upgrade.isRunning; count += 1) {
          const put = (index: number) =>
            client.put(origin(index), `key${count}`, `${count}`).catch(() => false);
          // At most one server is down at a time.
          t.true((await put(count)) || (await put(count + 1)));
          await sleep(100);
        }
        return count;
      };
      const writeLoop = write();
      try {
        const { lost, stderr, code } = await interruptUpgrade();
        t.is(code, 1);
        t.regex(stderr, new RegExp(`n${lost} .* is unreachable.*run the same command again`, 's'));
        t.is(new Set(await onAll('readlink /opt/gossip-raft/current')).size, 2);
        await deploy('--from', nextRelease);
      } finally {
        upgrade.isRunning = false;
      }
      const count = await writeLoop;
      for (let key = 0; key < count; key += 1) {
        t.is(await client.get(origin(key), `key${key}`), `${key}`);
      }
      const logs = await onAll('cat /opt/gossip-raft/server.out || journalctl -u gossip-raft');
      for (const log of logs) t.regex(log, /next release/);
      t.deepEqual(await onAll('ls /opt/gossip-raft/releases | wc -l'), ['2', '2', '2']);
    },
  );

  test.serial(
    "systemd restarts a server after a reboot, and the deploy script's --stop flag stops all servers",
    async t => {
      await hosts.reboot(0);
      await until('a healthy cluster', () => client.isHealthy(origin(0)));
      t.is(await client.get(origin(0), 'greeting'), 'hello');
      await deploy('--stop');
      t.deepEqual(await listPids(), ['', '', '']);
    },
  );
} else {
  await rerunIsolated('deploy_remote.sh deploys and upgrades three hosts', 'remote.test.ts', [
    ...['podman', 'runc', 'busybox', 'iptables', 'ssh', 'sshd', 'sudo', 'systemctl', 'pgrep'],
  ]);
}
