import type { EventLevel } from '../../common/events/messages.ts';
import type { ProcessAction, ProcessState } from '../../gateway/console/fault-injector.ts';
import { buildServerArguments } from '../../launcher/server-arguments.ts';
import { ServerProcess } from '../../launcher/server-process.ts';
import type { LogFormat } from '../../logging/event-log.ts';

/** Delay before a crashed server is restarted. */
const restartDelayMs = 3000;
/** A server that crashes this many times within `crashWindowMs` is not restarted. */
const crashesMax = 5;
const crashWindowMs = 60_000;

export type LocalServersOptions = {
  readonly config: string;
  readonly dataDir: string | undefined;
  readonly logFormat: LogFormat;
  readonly machineFiles?: readonly string[];
  /** The etcd port of the first server. Each further server gets the next one. */
  readonly firstEtcdPort?: number | undefined;
  readonly log: (level: EventLevel, text: string) => void;
  /** Called when no server is running and no restart is scheduled. */
  readonly onAllExited: () => void;
};

/** State of one supervised server process. */
type LocalServer = {
  process: ServerProcess | undefined;
  /** The server has reported that it is listening. */
  isServing: boolean;
  /** The server has reported its removal from the cluster. */
  isRemoved: boolean;
  /** The server was added back to the configuration before its old process exited. */
  isRelisted: boolean;
  isPaused: boolean;
  /** Set while the process is being killed on request: whether to start it again. */
  afterExit: 'start' | 'stayStopped' | undefined;
  /** The peers to which the server must not send messages, also after a restart. */
  cutPeers: readonly string[];
  restart: NodeJS.Timeout | undefined;
  crashTimesMs: number[];
};

/** Runs the servers of a local cluster as child processes and restarts those that crash. */
export class LocalServers {
  readonly #options: LocalServersOptions;
  readonly #servers = new Map<string, LocalServer>();
  readonly #etcdPorts = new Map<string, number>();
  #configuredNames: readonly string[] = [];
  #isStopping = false;

  constructor(options: LocalServersOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#servers.size;
  }

  get servingCount(): number {
    return [...this.#servers.values()].filter(({ isServing }) => isServing).length;
  }

  /** Whether no server is running and no restart is scheduled. */
  get haveAllExited(): boolean {
    return [...this.#servers.values()].every(
      server => server.process === undefined && server.restart === undefined,
    );
  }

  /** Sets the list of configured servers and starts those that are not running. */
  setDesired(names: readonly string[]): void {
    if (this.#isStopping) return;
    const previousServers = this.#configuredNames;
    this.#configuredNames = names;
    for (const [name, server] of this.#servers) {
      // Polling can miss the version of the file that removed the server.
      const wasUnlisted = server.isRelisted || server.isRemoved || !previousServers.includes(name);
      server.isRelisted = server.process !== undefined && wasUnlisted && names.includes(name);
    }
    for (const name of names) {
      const server = this.#servers.get(name);
      if (server === undefined) this.#start(name, createServerState());
      else if (server.process === undefined && server.restart === undefined)
        this.#start(name, { ...server, crashTimesMs: [] });
    }
  }

  /** Leaves out stopped servers that are no longer configured, because they cannot start again. */
  listProcesses(): { readonly id: string; readonly state: ProcessState }[] {
    return [...this.#servers]
      .map(([id, server]) => ({ id, state: getProcessState(server) }))
      .filter(({ id, state }) => state !== 'stopped' || this.#configuredNames.includes(id));
  }

  /** Kills, pauses, resumes or restarts a server. A killed server stays down until restarted. */
  control(name: string, action: ProcessAction): void {
    const server = this.#servers.get(name);
    if (server === undefined || this.#isStopping) return;
    if (action === 'pause' || action === 'resume') {
      setPaused(server, action === 'pause');
      return;
    }
    clearTimeout(server.restart);
    server.restart = undefined;
    if (server.process !== undefined) {
      server.afterExit = action === 'kill' ? 'stayStopped' : 'start';
      server.process.child.kill('SIGKILL');
    } else if (action === 'restart') this.#start(name, server);
  }

  setCutPeers(name: string, peers: readonly string[]): void {
    const server = this.#servers.get(name);
    if (server === undefined) return;
    server.cutPeers = peers;
    sendCutPeers(server);
  }

  /**
   * Stops all servers. They are notified first, so that none reports a peer's exit as a failure or
   * transfers leadership to a peer that is also stopping.
   */
  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const server of this.#servers.values()) {
      clearTimeout(server.restart);
      setPaused(server, false);
    }
    const processes = [...this.#servers.values()].flatMap(server => server.process ?? []);
    await Promise.all(processes.map(running => running.announceShutdown()));
    await Promise.all(processes.map(running => running.stop()));
  }

  #start(name: string, server: LocalServer): void {
    const { config, dataDir, logFormat, machineFiles } = this.#options;
    const etcdPort = this.#assignEtcdPort(name);
    const flags = ['--log-format', logFormat, '--text-records'];
    server.process = new ServerProcess({
      args: buildServerArguments({ id: name, config, dataDir, etcdPort, machineFiles, flags }),
      output: ['inherit', 'inherit'],
      isDetached: true,
      onMessage: ({ type }) => {
        if (type === 'listening') server.isServing = true;
        if (type === 'removed') server.isRemoved = true;
      },
      onExit: (code, signal) => this.#onExit(name, server, code, signal),
      onSpawnError: ({ code }) => this.#onSpawnError(name, server, code),
    });
    server.process.start();
    this.#servers.set(name, server);
    if (server.cutPeers.length > 0) sendCutPeers(server);
  }

  /** A server keeps its port when it restarts. */
  #assignEtcdPort(name: string): number | undefined {
    const { firstEtcdPort } = this.#options;
    if (firstEtcdPort === undefined) return undefined;
    const port = this.#etcdPorts.get(name) ?? firstEtcdPort + this.#etcdPorts.size;
    this.#etcdPorts.set(name, port);
    return port;
  }

  #onSpawnError(name: string, server: LocalServer, reason = 'unknown reason'): void {
    server.process = undefined;
    if (this.#isStopping) return;
    this.#scheduleRestart(name, server, `${name} cannot be started (${reason})`);
    this.#notifyIfAllExited();
  }

  #onExit(
    name: string,
    server: LocalServer,
    code: number | null,
    signal: NodeJS.Signals | null,
  ): void {
    const hadStarted = server.isServing || signal !== null;
    const { afterExit } = server;
    server.process = undefined;
    server.isServing = false;
    server.isPaused = false;
    server.afterExit = undefined;
    if (this.#isStopping) return;
    if (server.isRemoved) {
      this.#servers.delete(name);
      if (server.isRelisted) this.#start(name, createServerState());
    } else if (afterExit === 'start') this.#start(name, server);
    else if (afterExit !== undefined) this.#log('warn', `${name} was killed`, 'not restarting it');
    else if (code === 0) this.#log('warn', `${name} was stopped`, 'not restarting it');
    else if (!hadStarted) this.#log('error', `${name} could not start`, 'see its output above');
    else this.#scheduleRestart(name, server, describeExit(name, code, signal));
    this.#notifyIfAllExited();
  }

  #notifyIfAllExited(): void {
    if (this.haveAllExited) this.#options.onAllExited();
  }

  #scheduleRestart(name: string, server: LocalServer, text: string): void {
    const now = Date.now();
    server.crashTimesMs = [...server.crashTimesMs.filter(at => now - at < crashWindowMs), now];
    if (server.crashTimesMs.length >= crashesMax) {
      const detail = `${crashesMax} times within a minute and will not be restarted`;
      this.#log('error', text, `it failed ${detail}; see its output above`);
      return;
    }
    this.#log('warn', text, `restarting it in ${restartDelayMs / 1000} s`);
    server.restart = setTimeout(() => {
      server.restart = undefined;
      this.#start(name, server);
    }, restartDelayMs);
  }

  #log(level: EventLevel, event: string, followUp: string): void {
    const runningSummary = `${this.servingCount} of ${this.count} servers running`;
    this.#options.log(level, `${event}: ${runningSummary}; ${followUp}`);
  }
}

const createServerState = (): LocalServer => ({
  process: undefined,
  isServing: false,
  isRemoved: false,
  isRelisted: false,
  isPaused: false,
  afterExit: undefined,
  cutPeers: [],
  restart: undefined,
  crashTimesMs: [],
});

function getProcessState(server: LocalServer): ProcessState {
  const { isServing, isPaused, afterExit } = server;
  if (server.process === undefined || afterExit === 'stayStopped') return 'stopped';
  if (afterExit === 'start') return 'starting';
  if (isPaused) return 'paused';
  return isServing ? 'running' : 'starting';
}

function setPaused(server: LocalServer, isPaused: boolean): void {
  if (server.process === undefined || server.isPaused === isPaused) return;
  server.process.child.kill(isPaused ? 'SIGSTOP' : 'SIGCONT');
  server.isPaused = isPaused;
}

/** If the process has exited, its successor gets the list when it starts. */
function sendCutPeers(server: LocalServer): void {
  server.process?.send({ type: 'cutPeers', peers: server.cutPeers });
}

const describeExit = (name: string, code: number | null, signal: NodeJS.Signals | null): string =>
  signal === null ? `${name} exited (exit code ${code})` : `${name} was killed (${signal})`;
