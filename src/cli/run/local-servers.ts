import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import type { EventLevel } from '../../common/events/messages.ts';
import type { ProcessAction, ProcessState } from '../../gateway/console/fault-injector.ts';
import type { LogFormat } from '../../logging/event-log.ts';
import { mainPath, nodeFlags } from '../node-command.ts';
import type { ParentMessage, ServerMessage } from '../support/parent-ipc.ts';

/** Delay before a crashed server is restarted. */
const restartDelayMs = 3000;
/** A server that crashes this many times within `crashWindowMs` is not restarted. */
const crashesMax = 5;
const crashWindowMs = 60_000;
/** Timeouts for a server to acknowledge the shutdown notice, and then to exit. */
const shutdownAckTimeoutMs = 1000;
const stopTimeoutMs = 10_000;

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
  child: ChildProcess | undefined;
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

  /** Sets the list of configured servers and starts those that are not running. */
  setDesired(names: readonly string[]): void {
    if (this.#isStopping) return;
    const previousServers = this.#configuredNames;
    this.#configuredNames = names;
    for (const name of names) {
      const server = this.#servers.get(name);
      if (server === undefined) this.#start(name, createServerState());
      else if (server.child !== undefined) server.isRelisted = !previousServers.includes(name);
      else if (server.restart === undefined) this.#start(name, { ...server, crashTimesMs: [] });
    }
  }

  listProcesses(): { readonly id: string; readonly state: ProcessState }[] {
    return [...this.#servers].map(([id, server]) => ({ id, state: getProcessState(server) }));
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
    if (server.child !== undefined) {
      server.afterExit = action === 'kill' ? 'stayStopped' : 'start';
      server.child.kill('SIGKILL');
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
    const children = [...this.#servers.values()].flatMap(({ child }) => child ?? []);
    await Promise.all(children.map(announceShutdown));
    await Promise.all(children.map(stopChild));
  }

  #start(name: string, server: LocalServer): void {
    const { config, dataDir, logFormat, machineFiles = [] } = this.#options;
    const dataDirFlags = dataDir === undefined ? [] : ['--data-dir', dataDir];
    const loggingFlags = ['--log-format', logFormat, '--text-records'];
    const machines = machineFiles.flatMap(file => ['--machine', file]);
    const flags = [name, '--config', config, ...loggingFlags, ...dataDirFlags, ...machines];
    flags.push(...this.#etcdFlags(name));
    const child = spawn(process.execPath, [...nodeFlags, mainPath, 'server', ...flags], {
      // The IPC channel closes when this process exits for any reason, which stops the child.
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      // Keep Ctrl-C from reaching the servers directly, so that `stop` controls the order.
      detached: true,
    });
    server.child = child;
    this.#servers.set(name, server);
    if (server.cutPeers.length > 0) sendCutPeers(server);
    child.on('message', ({ type }: ServerMessage) => {
      if (type === 'listening') server.isServing = true;
      if (type === 'removed') server.isRemoved = true;
    });
    child.once('exit', (code, signal) => this.#onExit(name, server, code, signal));
    // Handles spawn failures, such as hitting the process limit. A started child emits 'exit'.
    child.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (child.pid === undefined) this.#onSpawnError(name, server, code);
    });
  }

  /** A server keeps its port when it restarts. */
  #etcdFlags(name: string): string[] {
    const { firstEtcdPort } = this.#options;
    if (firstEtcdPort === undefined) return [];
    const port = this.#etcdPorts.get(name) ?? firstEtcdPort + this.#etcdPorts.size;
    this.#etcdPorts.set(name, port);
    return ['--etcd', String(port)];
  }

  #onSpawnError(name: string, server: LocalServer, reason = 'unknown reason'): void {
    server.child = undefined;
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
    server.child = undefined;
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
    const haveAllExited = [...this.#servers.values()].every(
      ({ child, restart }) => child === undefined && restart === undefined,
    );
    if (haveAllExited) this.#options.onAllExited();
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
  child: undefined,
  isServing: false,
  isRemoved: false,
  isRelisted: false,
  isPaused: false,
  afterExit: undefined,
  cutPeers: [],
  restart: undefined,
  crashTimesMs: [],
});

function getProcessState({ child, isServing, isPaused, afterExit }: LocalServer): ProcessState {
  if (child === undefined || afterExit === 'stayStopped') return 'stopped';
  if (afterExit === 'start') return 'starting';
  if (isPaused) return 'paused';
  return isServing ? 'running' : 'starting';
}

function setPaused(server: LocalServer, isPaused: boolean): void {
  if (server.child === undefined || server.isPaused === isPaused) return;
  server.child.kill(isPaused ? 'SIGSTOP' : 'SIGCONT');
  server.isPaused = isPaused;
}

function sendCutPeers({ child, cutPeers }: LocalServer): void {
  const message: ParentMessage = { type: 'cutPeers', peers: cutPeers };
  // Sending fails only if the process has exited, and its successor gets the list when it starts.
  if (child?.connected) child.send(message, () => undefined);
}

const describeExit = (name: string, code: number | null, signal: NodeJS.Signals | null): string =>
  signal === null ? `${name} exited (exit code ${code})` : `${name} was killed (${signal})`;

const hasExited = ({ exitCode, signalCode }: ChildProcess): boolean =>
  exitCode !== null || signalCode !== null;

/** Announces the cluster shutdown. Resolves when the server acknowledges, exits or times out. */
async function announceShutdown(child: ChildProcess): Promise<void> {
  const message: ParentMessage = { type: 'clusterShutdown' };
  const ackPromise = new Promise<void>(resolve => {
    child.on('message', ({ type }: ServerMessage) => {
      if (type === 'readyToStop') resolve();
    });
    child.once('exit', () => resolve());
    child.send(message, error => {
      // The server has exited or is still starting, so it has no leadership to transfer.
      if (error !== null) resolve();
    });
  });
  await Promise.race([ackPromise, wait(shutdownAckTimeoutMs, undefined, { ref: false })]);
}

export async function stopChild(child: ChildProcess): Promise<void> {
  if (hasExited(child)) return;
  const exitPromise = once(child, 'exit');
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs);
  await exitPromise;
  clearTimeout(timer);
}
