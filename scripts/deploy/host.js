/*
 * The deployment steps that run on a server's machine. Each step can be repeated. This file is sent
 * with every request, so it may import only built-in modules.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { createServer } from 'node:net';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const account = 'gossip-raft';
const unit = 'gossip-raft.service';
const unitPath = `/etc/systemd/system/${unit}`;
const nodeFlags = ['--initial-old-space-size=80'];
/** Leaves time to transfer leadership and for the agent to stop its services. */
const stopTimeoutMs = 60_000;
const probeTimeoutMs = 5000;
const pollMs = 200;
const logLines = '15';
/** A server's metadata, or restored files that its next start moves into place. */
const stateFilePattern = /^(metadata\.json|\.gossip-raft-(installing|staged-.*))$/;
const commandPath = '/usr/local/bin/gossip-raft';
const machineCheckTimeoutMs = 60_000;
const machineCheck = `import('./dist/src/cli/machines/load-machines.js')
  .then(({ loadMachines }) => loadMachines(process.argv.slice(1)))
  .then(() => process.exit(0), ({ message }) => { console.error(message); process.exit(1); })`;

/** Runs one step. Prints its result as the last line of stdout, or its error on stderr. */
export async function serve(request) {
  try {
    process.umask(0o022);
    process.env.PATH += ':/usr/sbin:/sbin';
    const result = await new Installation(request)[request.step](request);
    process.stdout.write(`\n${JSON.stringify(result ?? {})}\n`);
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    process.exitCode = 1;
  }
  // An unread upload would keep the process alive.
  process.stdin.destroy();
}

/** Returns the OS, CPU and C library in npm's terms, such as `linux-x64-glibc`. */
export function detectPlatform() {
  const { platform, arch, report } = process;
  if (platform !== 'linux') return `${platform}-${arch}`;
  return `linux-${arch}-${report.getReport().header.glibcVersionRuntime ? 'glibc' : 'musl'}`;
}

/** The files and the process of one server. The public methods are the steps. */
class Installation {
  #prefix;
  #isSystem;
  #state;
  #supervisor;

  constructor({ name, deploymentId, prefix, isSystem }) {
    this.#prefix = prefix ?? (isSystem ? '/opt/gossip-raft' : join(homedir(), '.gossip-raft'));
    this.#isSystem = isSystem;
    const saved = readIfPresent(this.#path('installation.json'));
    if (saved === undefined && fs.existsSync(this.#path('cluster-configuration.json'))) {
      throw new Error(`${this.#prefix} was not installed by this script; pass another --prefix`);
    }
    this.#state = saved === undefined ? { name, deploymentId } : JSON.parse(saved);
    // Credentials from another CA would disconnect the server from its cluster.
    if (this.#state.deploymentId !== deploymentId) {
      throw new Error(`${this.#prefix} belongs to another deployment; pass the --dir of that one`);
    }
    if (this.#state.name !== name) {
      throw new Error(`${this.#prefix} holds ${this.#state.name}, not ${name}; check the hosts`);
    }
    const hasSystemd = isSystem && fs.existsSync('/run/systemd/system');
    this.#supervisor = new (hasSystemd ? SystemdUnit : BackgroundProcess)(this.#prefix);
  }

  async inspect({ release, nodeVersionMin, dataDirectory, bind, etcdPort }) {
    if (process.versions.node.localeCompare(nodeVersionMin, 'en', { numeric: true }) < 0) {
      throw new Error(`Node.js ${process.version} is too old; install ${nodeVersionMin} or later`);
    }
    if (spawnSync('tar', ['--version']).error) throw new Error('tar is missing; install it');
    const { launch, name, restoring, dataRoot = this.#path(dataDirectory) } = this.#state;
    const directory = join(dataRoot, name);
    const files = fs.existsSync(directory) ? fs.readdirSync(directory) : [];
    const hasProcess = launch !== undefined && this.#supervisor.isRunning();
    const status = hasProcess ? await probeReadiness(launch) : {};
    // A server that crashes at every start has a process part of the time, but never listens.
    const isRunning = hasProcess && status.code !== 'ECONNREFUSED';
    if (etcdPort !== undefined && etcdPort !== launch?.etcdPort) {
      await assertCanListen(bind, etcdPort, '--etcd');
    }
    return {
      launch,
      isRunning,
      directory,
      restoring,
      hasData: files.some(file => stateFilePattern.test(file)),
      platform: detectPlatform(),
      isLeader: status.leader === name,
      hasRelease: fs.existsSync(this.#path('releases', release)),
      hasSystemd: this.#supervisor instanceof SystemdUnit,
      // A process keeps the groups that it started with, so access to Docker needs a restart.
      hasNewGroups: isRunning && this.#state.groups !== this.#listGroups(),
    };
  }

  install({ release, archive }) {
    this.#saveState({});
    if (this.#isSystem && spawnSync('id', [account]).status !== 0) {
      const flags = ['--system', '--user-group', '--shell', '/bin/false'];
      run('useradd', [...flags, '--home-dir', this.#path('data'), account]);
    }
    const staging = this.#path('releases', 'incoming');
    fs.rmSync(staging, { recursive: true, force: true });
    fs.mkdirSync(staging, { recursive: true });
    run('tar', ['-xzof', '-', '-C', staging], { input: Buffer.from(archive, 'base64') });
    run('chmod', ['-R', 'a+rX,go-w', staging]);
    try {
      const options = { ...this.#lookUpUser(), cwd: staging };
      run(process.execPath, ['dist/main.js', '--version'], options);
    } catch (cause) {
      throw new Error(`the server's account cannot run the release: ${cause.message}`, { cause });
    }
    fs.renameSync(staging, this.#path('releases', release));
  }

  /** Puts the files into the release, where their imports of `gossip-raft` resolve to that release. */
  installMachines({ release, machines }) {
    const cwd = this.#path('releases', release);
    for (const [name, code] of Object.entries(machines))
      replaceFile(join(cwd, 'machines', name), code, 0o644);
    const args = ['-e', machineCheck, ...Object.keys(machines).map(name => `machines/${name}`)];
    const options = {
      ...this.#lookUpUser(),
      cwd,
      encoding: 'utf8',
      timeout: machineCheckTimeoutMs,
    };
    const { status, error, stderr } = spawnSync(process.execPath, args, options);
    if (status !== 0) throw error ?? new Error(stderr.trim());
  }

  /** `restoring` identifies the backup from which any data on this host comes, until `finishRestore`. */
  configure({ files, dataDirectory, restoring }) {
    const dataRoot = this.#path(dataDirectory);
    // The server owns its data directory, and must not be able to change what root runs.
    if (join(this.#prefix, '/').startsWith(join(dataRoot, '/'))) {
      throw new Error(`dataDirectory "${dataDirectory}" contains the installation; use "./data"`);
    }
    const previous = this.#state.dataRoot ?? dataRoot;
    if (previous !== dataRoot && fs.existsSync(join(previous, this.#state.name))) {
      throw new Error(`dataDirectory changed; stop the server and move ${previous} to ${dataRoot}`);
    }
    const user = this.#lookUpUser();
    fs.mkdirSync(dirname(dataRoot), { recursive: true });
    fs.mkdirSync(dataRoot, { recursive: true, mode: 0o700 });
    if (user !== undefined) fs.chownSync(dataRoot, user.uid, user.gid);
    this.#saveState({ dataRoot, restoring });
    for (const [file, text] of Object.entries(files))
      replaceFile(this.#path(file), text, 0o600, user);
    return { warnings: this.#installCommand() };
  }

  /** Returns a warning if the command cannot be put on the PATH. */
  #installCommand() {
    const path = this.#path('bin/gossip-raft');
    const configuration = quote(this.#path('cluster-configuration.json'));
    const script = `#!/bin/sh
if [ -z "\${GOSSIP_RAFT_CONFIG:-}" ] && [ -r ${configuration} ]; then export GOSSIP_RAFT_CONFIG=${configuration}; fi
exec ${quote(process.execPath)} ${quote(this.#path('current/dist/main.js'))} "$@"
`;
    replaceFile(path, script, 0o755);
    if (!this.#isSystem || readIfPresent(commandPath) === script) return [];
    try {
      fs.symlinkSync(path, commandPath);
      return [];
    } catch ({ code }) {
      return [`cannot create ${commandPath} (${code}); the command is ${path}`];
    }
  }

  /** Creates the server's data directory from the uploaded backup, as the server's user. */
  async restore({ release, revocations, upload }) {
    // A unit that keeps failing could otherwise start on the empty directory.
    await this.#supervisor.stop();
    const { name, dataRoot } = this.#state;
    const user = this.#lookUpUser();
    if (revocations !== undefined) {
      const path = this.#path('tls/revoked.jsonl');
      const lines = new Set(`${readIfPresent(path) ?? ''}\n${revocations}`.match(/.+/g));
      replaceFile(path, `${[...lines].join('\n')}\n`, 0o600, user);
    }
    // Releases up to 0.6.0 cannot read a pipe, and a backup is the only way back to one.
    const copy = join(dataRoot, '.gossip-raft-incoming.backup');
    try {
      fs.rmSync(copy, { force: true });
      await fs.promises.writeFile(copy, upload, { flag: 'wx', mode: 0o600 });
      if (user !== undefined) fs.lchownSync(copy, user.uid, user.gid);
      const args = [
        ...[this.#path('releases', release, 'dist/main.js'), 'restore', copy, '--server', name],
        ...['--config', this.#path('cluster-configuration.json')],
      ];
      const options = { ...user, cwd: this.#prefix, env: {}, encoding: 'utf8' };
      const { status, signal, error, stdout, stderr } = spawnSync(process.execPath, args, options);
      if (status !== 0) throw error ?? new Error(stderr.trim() || `restore was ended by ${signal}`);
      return { output: `${stdout}${stderr}` };
    } finally {
      fs.rmSync(copy, { force: true });
    }
  }

  finishRestore() {
    this.#saveState({ restoring: undefined });
  }

  async start({ launch }) {
    const { release, host, bind, httpPort, etcdPort, machines = [] } = launch;
    await this.#supervisor.stop();
    // Otherwise another program could answer the health check.
    await assertCanListen(bind, httpPort, '--http-port');
    const kept = [release, this.#state.launch?.release];
    fs.rmSync(this.#path('current'), { force: true });
    fs.symlinkSync(join('releases', release), this.#path('current'));
    this.#saveState({ launch, groups: this.#listGroups() });
    const args = [
      ...nodeFlags,
      ...[this.#path('current/dist/main.js'), 'server', this.#state.name],
      ...['--config', this.#path('cluster-configuration.json'), '--bind', bind],
      ...['--http', String(httpPort), '--host', bind, '--allowed-hosts', host],
      ...(etcdPort === undefined ? [] : ['--etcd', String(etcdPort)]),
      ...machines.flatMap(name => ['--machine', this.#path('current/machines', name)]),
    ];
    await this.#supervisor.start(args, this.#lookUpUser());
    removeAllBut(this.#path('releases'), kept);
    removeAllBut(this.#path('current/machines'), machines);
  }

  /** Waits until this server is ready and the cluster can survive `survives` failures. */
  async health({ survives, timeoutMs }) {
    const deadline = performance.now() + timeoutMs;
    let problem = 'the server exited';
    while (this.#supervisor.isRunning()) {
      const status = await probeReadiness(this.#state.launch);
      if (status.status === 'ready' && status.survives >= survives) return;
      if (performance.now() > deadline) {
        problem = `not healthy after ${timeoutMs / 1000} s: ${status.reason ?? status.detail}`;
        break;
      }
      await sleep(pollMs);
    }
    throw new Error(`${problem}. Its last output:\n${this.#supervisor.readLog()}`);
  }

  /** Counts the healthy replicas of each service. */
  countServices({ release }) {
    return this.#withProbe(release, probe => probe.countHealthy());
  }

  /** Moves the instances that would stop with the server. Release 0.6.0 cannot. */
  vacate({ release, timeoutMs }) {
    return this.#withProbe(release, async probe => probe.vacate?.(timeoutMs));
  }

  /** Waits for this server's agent, and for the replicas that `countServices` has found. */
  awaitServices({ release, before = {}, timeoutMs }) {
    const deadline = performance.now() + timeoutMs;
    return this.#withProbe(release, async probe => {
      for (;;) {
        const { pending, warnings } = await probe
          .check(before)
          .catch(({ message }) => ({ pending: [message] }));
        if (pending.length === 0) return { warnings };
        if (performance.now() > deadline) {
          const problems = [...pending, ...(warnings ?? [])].join('; ');
          throw new Error(`the services are not back after ${timeoutMs / 1000} s: ${problems}`);
        }
        await sleep(pollMs);
      }
    });
  }

  /** Does nothing for a release before 0.6.0, which has no probe. */
  async #withProbe(release, use) {
    const path = this.#path('releases', release, 'dist/src/cli/run/restart-probe.js');
    if (!fs.existsSync(path)) return undefined;
    const { RestartProbe } = await import(pathToFileURL(path));
    const { name, launch } = this.#state;
    const probe = new RestartProbe(this.#path('cluster-configuration.json'), name, launch.bind);
    return use(probe).finally(() => probe.close());
  }

  stop() {
    return this.#supervisor.stop();
  }

  #path(...parts) {
    return resolve(this.#prefix, ...parts);
  }

  #lookUpUser() {
    if (!this.#isSystem) return undefined;
    return { uid: Number(run('id', ['-u', account])), gid: Number(run('id', ['-g', account])) };
  }

  #listGroups() {
    return this.#isSystem ? run('id', ['-G', account]) : undefined;
  }

  #saveState(changes) {
    Object.assign(this.#state, changes);
    replaceFile(this.#path('installation.json'), JSON.stringify(this.#state), 0o644);
  }
}

class SystemdUnit {
  #prefix;

  constructor(prefix) {
    this.#prefix = prefix;
    if (readIfPresent(unitPath)?.includes(`WorkingDirectory=${prefix}\n`) === false) {
      throw new Error(`${unitPath} runs another installation; remove it or use another host`);
    }
  }

  isRunning() {
    return spawnSync('systemctl', ['is-active', '--quiet', unit]).status === 0;
  }

  start(args) {
    const text = `# Written by deploy_remote.sh. Override settings with: systemctl edit ${unit}
[Unit]
Description=Gossip-Raft server
Wants=network-online.target
After=network-online.target docker.service
StartLimitIntervalSec=0

[Service]
User=${account}
WorkingDirectory=${this.#prefix}
ExecStart="${process.execPath}" ${args.join(' ')}
# A server that was removed from the cluster exits with code 0 and stays down.
Restart=on-failure
# Until Node.js has loaded the server, SIGHUP ends it, which systemd counts as a clean exit.
RestartForceExitStatus=SIGHUP
RestartSec=2
# Only the server gets SIGTERM. Its agent keeps serving the services' traffic through a restart.
KillMode=process
# By default, systemd stops the server when the kernel kills one of its services for lack of memory.
OOMPolicy=continue
TimeoutStopSec=${stopTimeoutMs / 1000}
LimitNOFILE=65536
NoNewPrivileges=yes
ProtectSystem=full

[Install]
WantedBy=multi-user.target
`;
    replaceFile(unitPath, text, 0o644);
    run('systemctl', ['daemon-reload']);
    run('systemctl', ['enable', '--now', unit]);
  }

  stop() {
    if (fs.existsSync(unitPath)) run('systemctl', ['disable', '--now', unit]);
  }

  readLog() {
    return run('journalctl', ['--unit', unit, '--lines', logLines, '--output', 'cat']);
  }
}

/** Starts the server and prints its PID. The `uid` option of `spawn` would drop groups such as `docker`. */
const launcher = `
  const { args, user, account } = JSON.parse(process.argv[1]);
  if (user) { process.initgroups(account, user.gid); process.setgid(user.gid); process.setuid(user.uid); }
  const child = child_process.spawn(process.execPath, args, { detached: true, stdio: ['ignore', 2, 2] });
  child.unref();
  process.stdout.write(String(child.pid));`;

class BackgroundProcess {
  #prefix;
  #pidPath;
  #logPath;

  constructor(prefix) {
    this.#prefix = prefix;
    this.#pidPath = join(prefix, 'server.pid');
    this.#logPath = join(prefix, 'server.out');
  }

  get #pid() {
    return Number(readIfPresent(this.#pidPath));
  }

  /** Compares the command line, because the system may have reused the PID. */
  isRunning() {
    const commandLine =
      process.platform === 'linux'
        ? readIfPresent(`/proc/${this.#pid}/cmdline`)
        : spawnSync('ps', ['-ww', '-o', 'args=', '-p', String(this.#pid)]).stdout;
    return commandLine?.includes(join(this.#prefix, 'current/dist/main.js')) === true;
  }

  start(args, user) {
    const log = fs.openSync(this.#logPath, 'w', 0o600);
    const pid = run(process.execPath, ['-e', launcher, JSON.stringify({ args, user, account })], {
      cwd: this.#prefix,
      env: { PATH: process.env.PATH },
      stdio: ['ignore', 'pipe', log],
    });
    replaceFile(this.#pidPath, `${pid}\n`, 0o644);
  }

  async stop() {
    for (const signal of ['SIGTERM', 'SIGKILL']) {
      if (!this.isRunning()) return;
      process.kill(this.#pid, signal);
      const deadline = performance.now() + stopTimeoutMs;
      while (this.isRunning() && performance.now() < deadline) await sleep(pollMs);
    }
    if (this.isRunning()) throw new Error(`process ${this.#pid} does not exit`);
  }

  readLog() {
    return run('tail', ['-n', logLines, this.#logPath]);
  }
}

/**
 * Returns the body of the local `/readyz`, or the error as `detail`. The request has no secret and
 * stays on this machine, so it accepts any certificate. It tries both protocols because the security
 * mode can change while the server runs.
 */
function probeReadiness({ bind, httpPort: port }) {
  const host = { '0.0.0.0': '127.0.0.1', '::': '::1' }[bind] ?? bind;
  const probe = async protocol => {
    const signal = AbortSignal.timeout(probeTimeoutMs);
    const options = {
      host,
      port,
      signal,
      path: '/readyz',
      agent: false,
      rejectUnauthorized: false,
    };
    const [response] = await once(protocol.get(options), 'response');
    return json(response);
  };
  return probe(https)
    .catch(() => probe(http))
    .catch(error => ({ code: error.code, detail: error.message }));
}

async function assertCanListen(host, port, flag) {
  const server = createServer().listen(port, host);
  await once(server, 'listening').catch(cause => {
    throw new Error(`${cause.message}; check ${flag} and --bind`, { cause });
  });
  await once(server.close(), 'close');
}

const run = (program, args, options) =>
  execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe', ...options }).trim();

export const quote = word => `'${word.replaceAll("'", `'\\''`)}'`;

function removeAllBut(directory, kept) {
  for (const name of fs.existsSync(directory) ? fs.readdirSync(directory) : []) {
    if (!kept.includes(name)) fs.rmSync(join(directory, name), { recursive: true });
  }
}

function readIfPresent(path) {
  try {
    return fs.readFileSync(path, 'utf8');
  } catch (error) {
    // Reading from /proc fails with ESRCH if the process has just exited.
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return undefined;
    throw error;
  }
}

/** Replaces a file atomically, because the server may read it at any time. */
function replaceFile(path, text, mode, user) {
  if (readIfPresent(path) === text) return;
  const temporary = `${path}.tmp`;
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(temporary, text, { mode, flush: true });
  if (user !== undefined) fs.chownSync(temporary, user.uid, user.gid);
  fs.renameSync(temporary, path);
}
