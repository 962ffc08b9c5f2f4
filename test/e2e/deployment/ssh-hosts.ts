import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { dockerDirectory, dockerPath, imageStores } from '../../fixtures/docker.ts';
import type { Podman } from '../../fixtures/podman.ts';
import { until } from '../../fixtures/until.ts';
import { createDirectory, run } from './support.ts';

const sshd = '/usr/sbin/sshd -D -e';
const earlyUnit = '[Unit]\nDefaultDependencies=no\n';
const bootUnits = ['systemd-journald.service', 'systemd-journald.socket'];

/** With cgroup v1, the systemd host also sees whole hierarchies, in which runc finds the wrong paths. */
const startDocker = `
  for path in $(awk '$4 == "/" && / - cgroup / { print $5 }' /proc/self/mountinfo); do umount --lazy $path; done
  PATH=/docker:$PATH exec dockerd 2> /engine/log`;

const engineSettings = {
  // The second socket is for the tests. The first is for the server, and needs the group `docker`.
  hosts: ['unix:///var/run/docker.sock', 'unix:///engine/docker.sock'],
  'data-root': '/engine/root',
  'exec-opts': ['native.cgroupdriver=cgroupfs'],
};

const hostFiles = {
  'etc/passwd': [
    'root:*:0:0::/root:/bin/sh',
    'sshd:*:100:65534::/run/sshd:/bin/false',
    'admin:*:1000:1000::/tmp:/bin/sh',
    'guest:*:1001:1000::/tmp:/bin/sh\n',
  ].join('\n'),
  'etc/group': 'root:x:0:\ndocker:x:900:\nusers:x:1000:\n',
  'etc/sudoers': 'Defaults !fqdn\nadmin ALL=(ALL) NOPASSWD: ALL\n',
  'etc/pam.d/other': ['auth', 'account', 'session']
    .map(type => `${type} required pam_permit.so\n`)
    .join(''),
  'etc/ssh/sshd_config': [
    'HostKey /keys/host',
    'AuthorizedKeysFile /etc/ssh/authorized_keys',
    'KexAlgorithms curve25519-sha256',
    'SetEnv PATH=/node:/usr/local/bin:/usr/bin\n',
  ].join('\n'),
  'etc/systemd/system/sysinit.target': `${earlyUnit}Wants=${bootUnits.join(' ')}\n`,
  'etc/systemd/system/multi-user.target': `${earlyUnit}Wants=sshd.service\n`,
  'etc/systemd/system/sshd.service': `[Service]\nRuntimeDirectory=sshd\nExecStart=${sshd}\n`,
  'run/sshd/.keep': '',
};

/**
 * Three hosts with sshd, each with its own network namespace and root file system. They share only
 * a read-only /usr with this machine. Use them only inside a private network namespace, which acts
 * as their router and has no route to anywhere else.
 *
 * With `hasDocker`, each host also runs its own Docker Engine: a current one with the containerd store,
 * a current one with overlay2, and the system's.
 *
 * Host 0 runs systemd. Host 2 is behind NAT, and cannot reach its own public address.
 */
export class SshHosts {
  readonly #directory = createDirectory();
  readonly #podman: Podman;
  readonly #hasDocker: boolean;
  readonly sshConfig = join(this.#directory, 'ssh_config');
  readonly addresses = ['10.77.0.2', '10.77.1.2', '10.77.9.9'] as const;

  constructor(podman: Podman, { hasDocker = false } = {}) {
    this.#hasDocker = hasDocker;
    this.#podman = podman;
  }

  async start(): Promise<void> {
    await this.#createKeys();
    writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
    for (const index of this.addresses.keys()) {
      await this.#createNetwork(index);
      await this.#createHost(index);
    }
    const translate = `-d ${this.addresses[2]} -j DNAT --to-destination 10.77.2.2`;
    const script = `ip address add ${this.addresses[2]} dev lo
      iptables -t nat -A PREROUTING ! -i host2 ${translate}
      iptables -t nat -A OUTPUT ${translate}`;
    await run('sh', '-ec', script);
    for (const index of this.addresses.keys()) await this.#awaitSsh(index);
    if (this.#hasDocker)
      await Promise.all(this.addresses.map((_, index) => this.#startDocker(index)));
  }

  /** Runs the Docker CLI against the engine of a host. */
  docker(index: number, ...command: readonly string[]): Promise<string> {
    const socket = join(this.#directory, `engine${index}`, 'docker.sock');
    const flags = [`--config=${join(this.#directory, 'client')}`, `--host=unix://${socket}`];
    return run(
      'env',
      'DOCKER_BUILDKIT=0',
      ...(index === 2 ? [] : [`PATH=${dockerPath}`]),
      'docker',
      ...flags,
      ...command,
    );
  }

  async #startDocker(index: number): Promise<void> {
    await this.#podman.run(
      'exec',
      '--detach',
      `host${index}`,
      'unshare',
      '--mount',
      'sh',
      '-c',
      startDocker,
    );
    await until(
      `Docker on host ${index}`,
      () => this.docker(index, 'info').catch(() => undefined),
      60_000,
    ).catch(async error => {
      throw new Error(`${error.message}\n${await this.exec(index, 'tail /engine/log')}`);
    });
  }

  /** Runs a shell command on a host as root. */
  exec(index: number, command: string): Promise<string> {
    return run('ssh', '-F', this.sshConfig, `root@10.77.${index}.2`, command);
  }

  /** Blocks or unblocks ssh connections to a host. */
  async setReachable(index: number, isReachable: boolean): Promise<void> {
    const rule = `OUTPUT -d 10.77.${index}.2 -p tcp --dport 22 -j REJECT --reject-with tcp-reset`;
    await run('iptables', isReachable ? '-D' : '-A', ...rule.split(' '));
  }

  /** Kills every process of a host and boots it again. */
  async reboot(index: number): Promise<void> {
    await this.#podman.run('restart', '--time=0', `host${index}`);
    await this.#awaitSsh(index);
  }

  /** Replaces a host with a new one at the same address. */
  async replace(index: number): Promise<void> {
    await this.#podman.run('rm', '--force', '--time=0', `host${index}`);
    for (const name of ['host', 'engine'])
      rmSync(join(this.#directory, `${name}${index}`), { recursive: true });
    await this.#createHost(index);
    await this.#awaitSsh(index);
  }

  async #awaitSsh(index: number): Promise<void> {
    await until(`sshd on host ${index}`, () => this.exec(index, 'true').catch(() => undefined));
  }

  async #createKeys(): Promise<void> {
    const path = (name: string): string => join(this.#directory, name);
    for (const name of ['host', 'user']) {
      await run('ssh-keygen', '-t', 'ed25519', '-N', '', '-f', path(name));
    }
    writeFileSync(path('known_hosts'), `* ${readFileSync(path('host.pub'))}`);
    const identity = `IdentityFile ${path('user')}\nIdentityAgent none\n`;
    writeFileSync(this.sshConfig, `${identity}UserKnownHostsFile ${path('known_hosts')}\n`);
  }

  async #createNetwork(index: number): Promise<void> {
    const script = `ip netns add $0
      ip link add $0 up type veth peer name eth0 netns $0
      ip address add $1.1/24 dev $0
      ip -n $0 address add $1.2/24 dev eth0
      ip -n $0 link set lo up
      ip -n $0 link set eth0 up
      ip -n $0 route add 10.77.0.0/16 via $1.1`;
    await run('sh', '-ec', script, `host${index}`, `10.77.${index}`);
  }

  async #createHost(index: number): Promise<void> {
    const name = `host${index}`;
    const root = join(this.#directory, name);
    const userKey = readFileSync(join(this.#directory, 'user.pub'), 'utf8');
    const store = index === 0 ? imageStores.containerd : imageStores.overlay2;
    const files = {
      ...hostFiles,
      'etc/docker/daemon.json': JSON.stringify({ ...engineSettings, ...store }),
      'etc/ssh/authorized_keys': userKey,
    };
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    for (const link of ['bin', 'sbin', 'lib', 'lib64'])
      symlinkSync(`usr/${link}`, join(root, link));
    for (const unit of bootUnits) {
      symlinkSync(`/lib/systemd/system/${unit}`, join(root, 'etc/systemd/system', unit));
    }
    const engine = join(this.#directory, `engine${index}`);
    for (const directory of [engine, join(root, 'var')]) mkdirSync(directory);
    symlinkSync('/run', join(root, 'var/run'));
    const dockerFlags = [
      '--privileged',
      // `docker exec` needs it, and only systemd creates it.
      '--tmpfs=/tmp:exec,mode=1777',
      `--volume=${engine}:/engine`,
      ...(index === 2 ? [] : [`--volume=${dockerDirectory}:/docker:ro`]),
      '--volume=/etc/alternatives:/etc/alternatives:ro',
    ];
    const hasSystemd = index === 0;
    // The unit path keeps systemd from starting the services installed on this machine.
    const systemdFlags = ['--systemd=always', '--env=SYSTEMD_UNIT_PATH=/etc/systemd/system'];
    await this.#podman.run(
      ...['run', '--detach', `--name=${name}`, `--network=ns:/run/netns/${name}`, '--dns=none'],
      ...['--volume=/usr:/usr:ro', `--volume=${process.execPath}:/node/node:ro`],
      ...[`--volume=${this.#directory}/host:/keys/host:ro`, '--stop-signal=KILL'],
      ...['--cap-add=SYS_CHROOT,AUDIT_WRITE', ...(hasSystemd ? systemdFlags : [])],
      ...['--tmpfs=/usr/local/bin:notmpcopyup,mode=755', ...(this.#hasDocker ? dockerFlags : [])],
      ...['--rootfs', root],
      ...(hasSystemd ? ['/lib/systemd/systemd', '--unit=multi-user.target'] : sshd.split(' ')),
    );
  }
}
