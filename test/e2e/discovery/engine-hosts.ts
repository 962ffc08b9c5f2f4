import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { nodeFlags } from '../../../src/launcher/node-command.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import { noPolicyChange } from '../../../src/machines/services/state.ts';
import { connect } from '../../../src/sdk/client.ts';
import { createEngine, type TestEngine } from '../../fixtures/engines.ts';
import { TestSecurity } from '../../fixtures/test-security.ts';
import { until } from '../../fixtures/until.ts';
import { createDirectory, run } from '../deployment/support.ts';

export const timeoutMs = 120_000;
const main = resolve('dist/main.js');
const serverPort = 50_051;
const agentPort = 50_052;

/** Connects a host to the bridge. Its firewall admits only what the manual asks for. */
const hostSetup = `mount -t tmpfs tmpfs /run
  echo nameserver $1 > /run/resolv.conf
  mount --bind /run/resolv.conf /etc/resolv.conf
  ip link set lo up
  ip link add eth0 up type veth peer name $0 netns $2
  ip address add $1/24 dev eth0
  iptables -A INPUT -i eth0 -m conntrack --ctstate ESTABLISHED -j ACCEPT
  iptables -A INPUT -i eth0 -p tcp -m multiport --dports ${serverPort},${agentPort},80,8080 -j ACCEPT
  iptables -A INPUT -i eth0 -p udp --dport 8053 -j ACCEPT
  iptables -A INPUT -i eth0 -j DROP
  echo ready
  exec sleep infinity`;

export type Host = {
  readonly name: string;
  readonly address: string;
  readonly engine: TestEngine;
  readonly launcher: readonly [string, ...string[]];
  /** The process that keeps the host's namespaces alive. */
  readonly holder: ChildProcess;
  server?: ChildProcess;
  output: string;
};

/**
 * A secured cluster on three hosts, each with its own network namespace and container engine. Use it
 * only inside private namespaces, whose end also ends its processes.
 */
export class EngineHosts {
  readonly folder = createDirectory();
  readonly hosts: Host[] = [];
  readonly #config = join(this.folder, 'cluster.json');
  #token = '';
  #client: ReturnType<typeof connect> | undefined;

  /** `prepareEngine` loads the images. */
  async start(allow: object, prepareEngine: (engine: TestEngine) => Promise<void>): Promise<void> {
    await run('sh', '-ec', 'ip link add lan up type bridge; ip address add 10.77.0.1/24 dev lan');
    for (const index of [0, 1, 2]) this.hosts.push(await createHost(index));
    const names = this.hosts.map(({ name }) => name);
    const security = await TestSecurity.create(this.folder, names);
    this.#token = security.adminToken;
    const nodes = this.hosts.map(({ name, address }) => [name, `${address}:${serverPort}`]);
    const settings = {
      nodes: Object.fromEntries(nodes),
      security: security.settings('require'),
      // Nine containers start at once on one machine, which must not depose the leader.
      timing: 'wan',
      workloads: { agentPort, allow },
    };
    writeFileSync(this.#config, JSON.stringify(settings));
    // The first Podman creates a lock file in /dev/shm that the others share.
    for (const { engine } of this.hosts) await engine.start();
    await Promise.all(
      this.hosts.map(async host => {
        await prepareEngine(host.engine);
        this.startServer(host);
      }),
    );
    this.#client = connect({ config: this.#config, token: this.#token });
    await this.#waitForEngines();
    // The hosts share one machine, whose load must neither fence nor rebalance instances.
    await this.setFencing(40_000, 90_000);
  }

  async setFencing(fenceMs: number, graceMs: number): Promise<void> {
    const balancing = { ...noPolicyChange.balancing, levels: 0 };
    const change = { ...noPolicyChange, fenceMs, graceMs, balancing };
    const success = [{ op: 'services.configure', change, by: 'test' } as const];
    await this.client.transact({ compare: [], success, failure: [] }, { timeoutMs });
  }

  get client(): ReturnType<typeof connect> {
    if (this.#client === undefined) throw new Error('the cluster has not started');
    return this.#client;
  }

  host(name: string | undefined): Host {
    const host = this.hosts.find(entry => entry.name === name);
    if (host === undefined) throw new Error(`there is no host ${name}`);
    return host;
  }

  startServer(host: Host): void {
    const [program, ...args] = host.launcher;
    const command = [process.execPath, ...nodeFlags, main, 'server', host.name];
    // One host runs the unbundled CLI.
    const fallback = host.name === 'n2' && { NODE_OPTIONS: '--no-experimental-require-module' };
    host.server = spawn(program, [...args, ...command, `--config=${this.#config}`], {
      cwd: this.folder,
      env: { ...process.env, ...fallback, DOCKER_HOST: `unix://${host.engine.socketPath}` },
    });
    for (const stream of [host.server.stdout, host.server.stderr]) {
      stream?.on('data', chunk => {
        host.output += chunk;
      });
    }
  }

  async stopServer({ server }: Host, signal: NodeJS.Signals): Promise<void> {
    if (server === undefined) return;
    const exited = once(server, 'exit');
    server.kill(signal);
    await exited;
  }

  /** Connects a host to the network, or disconnects it. */
  async setLink({ name }: Host, state: 'up' | 'down'): Promise<void> {
    await run('ip', 'link', 'set', name, state);
  }

  /** Starts a stopped server, and waits until its new agent can run containers. */
  async restartServer(host: Host): Promise<void> {
    const readAgentEpoch = async (): Promise<number> => {
      const { answer } = await this.client.query('services.nodes', {}, byLease, timeoutMs);
      return answer.nodes.find(({ name }) => name === host.name)?.agentEpoch ?? 0;
    };
    const previousEpoch = await readAgentEpoch();
    this.startServer(host);
    await until('a new agent', async () => (await readAgentEpoch()) > previousEpoch, timeoutMs);
    await this.#waitForEngines();
  }

  async #waitForEngines(): Promise<void> {
    const countEngines = async (): Promise<number> => {
      const { answer } = await this.client.query('services.nodes', {}, byLease, 10_000);
      return answer.nodes.filter(({ standing }) => standing?.drivers.includes('docker')).length;
    };
    await until(
      'three engines',
      async () => (await countEngines().catch(() => 0)) === 3,
      timeoutMs,
    );
  }

  /** Runs the CLI in the cluster's directory, and returns its output. */
  async cli(...args: readonly string[]): Promise<string> {
    const options = { cwd: this.folder, env: { ...process.env, GOSSIP_RAFT_TOKEN: this.#token } };
    const command = [main, ...args, `--config=${this.#config}`];
    const { stdout, stderr } = await promisify(execFile)(process.execPath, command, options);
    return `${stdout}${stderr}`;
  }

  /** Writes files, by their paths within the cluster's directory. */
  writeFiles(files: Readonly<Record<string, string>>): void {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, path)), { recursive: true });
      writeFileSync(join(this.folder, path), content);
    }
  }

  /** Waits until a deployment has exactly `count` instances, all healthy, that satisfy `isDone`. */
  async waitForHealthy(
    name: string,
    count: number,
    isDone: (instances: readonly Instance[]) => boolean = () => true,
  ): Promise<readonly Instance[]> {
    let instances: readonly Instance[] = [];
    const poll = async () => {
      const read = await this.client.query('services.get', { name }, byLease, 10_000);
      instances = read.answer.instances;
      const areHealthy = instances.every(({ state }) => state === 'healthy');
      return instances.length === count && areHealthy && isDone(instances) && instances;
    };
    const description = `${count} healthy instances of ${name}`;
    return until(description, () => poll().catch(() => false as const), timeoutMs).catch(error => {
      const states = instances.map(({ unit, node, state, message }) => [
        unit,
        node,
        state,
        message,
      ]);
      throw new Error([error.message, ...states.map(state => state.join(' '))].join('\n'));
    });
  }

  /** Runs a shell command in an instance's last container, and returns its output. */
  async exec({ id, node }: Instance, command: string): Promise<string> {
    const { engine } = this.host(node);
    const containers = await engine.run('ps', '-q', `--filter=label=gossip-raft.instance=${id}`);
    const container = containers.split('\n').at(-1) ?? '';
    return engine.run('exec', container, 'sh', '-c', command);
  }

  async close(): Promise<void> {
    this.#client?.close();
    for (const { server, holder, engine } of this.hosts) {
      server?.kill('SIGKILL');
      holder.kill('SIGKILL');
      await engine.stop();
    }
  }
}

const byLease = { consistency: 'lease' } as const;

async function createHost(index: number): Promise<Host> {
  const [name, address] = [`n${index}`, `10.77.0.${10 + index}`];
  const script = ['sh', '-ec', hostSetup, name, address, String(process.pid)];
  const holder = spawn('unshare', ['--net', '--mount', ...script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(holder.stdout, 'data', { signal: AbortSignal.timeout(timeoutMs) });
  await run('ip', 'link', 'set', name, 'up', 'master', 'lan');
  const launcher = ['nsenter', `--target=${holder.pid}`, '--net', '--mount', '--wd=.'] as const;
  return { name, address, launcher, holder, engine: createEngine(launcher), output: '' };
}
