import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readCodeBlocks } from '../../docs/pages.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { Podman } from '../../fixtures/podman.ts';
import { until } from '../../fixtures/until.ts';
import { createMachineModule, EveryKind, workloads } from './every-kind.ts';
import { SshHosts } from './ssh-hosts.ts';
import {
  createAdminClient,
  createCheckout,
  createRelease,
  editConfiguration,
  rerunIsolated,
  runIn,
} from './support.ts';

const manual = 'docs/operations/backup-and-restore.md';

if (isIsolated) {
  const podman = new Podman();
  const hosts = new SshHosts(podman);
  const checkout = createCheckout();
  const directory = join(checkout, 'raft');
  const client = createAdminClient(directory);
  const url = 'https://10.77.0.2:8081';
  const nodes = { n0: '10.77.0.2:7051', n1: '10.77.1.2:7051', n2: '10.77.2.2:7051' };
  const release = createRelease("process.argv.push('--machine', 'current/dist/counter.js')");
  writeFileSync(join(release, 'dist/counter.js'), createMachineModule('..'));
  /** Runs commands of the manual, on the test's hosts and without building. */
  const shell = (script: string) =>
    runIn(
      checkout,
      script
        .replaceAll('deploy_remote.sh', `$& --ssh-config ${hosts.sshConfig} --from ${release}`)
        .replaceAll(/([abc])\.example\.com/g, (_, letter) => `10.77.${'abc'.indexOf(letter)}.2`),
    );
  const deploy = (args: string) => shell(`scripts/deploy_remote.sh --dir ~/raft ${args}`);
  const cli = (args: string) =>
    shell(`node dist/main.js ${args} --config raft/cluster-configuration.json`);
  const onAll = (command: string) => Promise.all([0, 1, 2].map(i => hosts.exec(i, command)));
  const listForeignFiles = 'find /opt/gossip-raft/data ! -user gossip-raft';
  const [restore] = readCodeBlocks(manual, 'Restore remote hosts');
  let data: EveryKind;

  test.before(async () => {
    await podman.open();
    await hosts.start();
    await shell(`node dist/main.js init --dir raft n0=${nodes.n0} n1=${nodes.n1} n2=${nodes.n2}`);
    editConfiguration(directory, { workloads });
    await shell(readCodeBlocks('docs/operations/deployment.md', 'Remote hosts')[0]);
    data = new EveryKind(directory, url);
    await data.write(['sleep', '3600']);
  });
  // The files disappear with the namespace.
  test.after.always(() => podman.run('rm', '--all', '--force').finally(() => podman.stop()));

  test.serial(
    "the manual's systemd unit makes a backup with a token that root has copied",
    async t => {
      const [createToken, service = '', timer = '', install] = readCodeBlocks(
        manual,
        'Schedule backups',
      );
      await shell(
        `gossip-raft() { node dist/main.js "$@" ${data.flags.join(' ')}; }\n${createToken}`,
      );
      const save = (path: string, text: string): string => `cat > ${path} <<'END'\n${text}\nEND\n`;
      const units = [service.replace('https://db0.example.com:8000', url), timer].map(text =>
        save(text.slice(2, text.indexOf('\n')), text),
      );
      const read = (file: string): string => readFileSync(join(checkout, file), 'utf8');
      const credentials =
        save('backup.token', read('backup.token')) + save('ca.pem', read('raft/tls/ca.pem'));
      await hosts.exec(0, `set -e\n${units.join('')}umask 077\n${credentials}${install}`);
      t.is(await hosts.exec(0, 'systemctl is-active gossip-raft-backup.timer'), 'active');
      await shell(
        `ssh -F ${hosts.sshConfig} root@a.example.com 'cat /var/lib/gossip-raft-backups/*' > cluster.backup`,
      );
    },
  );

  test.serial(
    "the manual's command restores every kind of data after all hosts are lost, also if it is interrupted",
    async t => {
      await cli('tls revoke abcdef --force --token-file raft/admin.token');
      for (const index of [0, 1, 2]) await hosts.replace(index);
      await data.assertRestoredBy(async () => {
        // A dangling link makes the last host's restore fail.
        await hosts.exec(
          2,
          'mkdir -p /opt/gossip-raft/data && ln -s /none /opt/gossip-raft/data/n2',
        );
        await t.throwsAsync(shell(restore), { message: /n2 .* failed at step "restore"/ });
        t.deepEqual(await onAll('pgrep -u gossip-raft || true'), ['', '', '']);
        await hosts.exec(2, 'rm /opt/gossip-raft/data/n2');
        t.deepEqual((await shell(restore)).match(/restored n\d/g), ['restored n2']);
      });
      t.deepEqual(await onAll(listForeignFiles), ['', '', '']);
      t.regex(await (await client.request(`${url}/v1/auth/certificates`)).text(), /abcdef/);
      await t.throwsAsync(shell(restore), {
        message: /already has a server.*Nothing was changed/s,
      });
    },
  );

  test.serial('a host that root has recovered starts, and the cluster grows again', async t => {
    await hosts.replace(1);
    await hosts.replace(2);
    await deploy('--stop admin@a.example.com');
    await hosts.exec(0, 'gossip-raft recover /opt/gossip-raft/data/n0 --yes');
    t.is(await hosts.exec(0, listForeignFiles), '');
    editConfiguration(directory, { nodes: { n0: nodes.n0 } });
    await deploy('admin@a.example.com');
    editConfiguration(directory, { nodes: { n0: nodes.n0, n1: nodes.n1 } });
    await cli('tls issue server n1');
    await deploy('admin@a.example.com admin@b.example.com');
    await until('a healthy cluster', () => client.isHealthy(url));
    t.regex(
      await (await client.request(`${url}/v1/entries?server=n1&limit=1`)).text(),
      /"hello":"world"/,
    );
  });
} else {
  await rerunIsolated('deploy_remote.sh restores three lost hosts', 'remote-restore.test.ts', [
    ...['podman', 'runc', 'busybox', 'iptables', 'ssh', 'sshd', 'sudo', 'systemctl', 'pgrep'],
  ]);
}
