import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import type { Level } from '../../common/events/messages.ts';
import type { LogFormat } from '../../logging/event-log.ts';
import { mainPath, nodeFlags } from '../node-command.ts';
import type { FromServer, ToServer } from '../support/parent-ipc.ts';

/** Delay before a crashed server is restarted. */
const restartAfterMs = 3000;
/** A server that crashes this many times within `crashWindowMs` is not restarted. */
const endsMax = 5;
const endsWithinMs = 60_000;
/** Timeouts for a server to acknowledge the shutdown notice, and then to exit. */
const silenceMaxMs = 1000;
const stopMaxMs = 10_000;

export type LocalServersOptions = {
  readonly config: string;
  readonly dataDir: string | undefined;
  readonly logFormat: LogFormat;
  readonly say: (level: Level, text: string) => void;
  /** Called when no server is running and no restart is scheduled. */
  readonly onNoneLeft: () => void;
};

/** State of one supervised server process. */
type LocalServer = {
  child: ChildProcess | undefined;
  /** The server has reported that it is listening. */
  serves: boolean;
  /** The server has reported its removal from the cluster. */
  isRemoved: boolean;
  /** The server was added back to the configuration before its old process exited. */
  isWantedBack: boolean;
  restart: NodeJS.Timeout | undefined;
  endedAtMs: number[];
};

/** Runs the servers of a local cluster as child processes and restarts those that crash. */
export class LocalServers {
  readonly #options: LocalServersOptions;
  readonly #servers = new Map<string, LocalServer>();
  #wanted: readonly string[] = [];
  #isStopping = false;

  constructor(options: LocalServersOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#servers.size;
  }

  get servingCount(): number {
    return [...this.#servers.values()].filter(({ serves }) => serves).length;
  }

  /** Sets the list of configured servers and starts those that are not running. */
  want(names: readonly string[]): void {
    if (this.#isStopping) return;
    const before = this.#wanted;
    this.#wanted = names;
    for (const name of names) {
      const server = this.#servers.get(name);
      if (server === undefined) this.#start(name, newServer());
      else if (server.child !== undefined) server.isWantedBack = !before.includes(name);
      else if (server.restart === undefined) this.#start(name, { ...server, endedAtMs: [] });
    }
  }

  /**
   * Stops all servers. They are notified first, so that none reports a peer's exit as a failure or
   * transfers leadership to a peer that is also stopping.
   */
  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const { restart } of this.#servers.values()) clearTimeout(restart);
    const children = [...this.#servers.values()].flatMap(({ child }) => child ?? []);
    await Promise.all(children.map(silence));
    await Promise.all(children.map(stopChild));
  }

  #start(name: string, server: LocalServer): void {
    const { config, dataDir, logFormat } = this.#options;
    const data = dataDir === undefined ? [] : ['--data-dir', dataDir];
    const records = ['--log-format', logFormat, '--text-records'];
    const flags = [name, '--config', config, ...records, ...data];
    const child = spawn(process.execPath, [...nodeFlags, mainPath, 'server', ...flags], {
      // The IPC channel closes when this process exits for any reason, which stops the child.
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      // Keep Ctrl-C from reaching the servers directly, so that `stop` controls the order.
      detached: true,
    });
    server.child = child;
    this.#servers.set(name, server);
    child.on('message', ({ type }: FromServer) => {
      if (type === 'listening') server.serves = true;
      if (type === 'removed') server.isRemoved = true;
    });
    child.once('exit', (code, signal) => this.#ended(name, server, code, signal));
    // Handles spawn failures, such as hitting the process limit. A started child emits 'exit'.
    child.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (child.pid === undefined) this.#notStarted(name, server, code);
    });
  }

  #notStarted(name: string, server: LocalServer, why = 'unknown reason'): void {
    server.child = undefined;
    if (this.#isStopping) return;
    this.#restartSoon(name, server, `${name} cannot be started (${why})`);
    this.#tellIfOver();
  }

  #ended(
    name: string,
    server: LocalServer,
    code: number | null,
    signal: NodeJS.Signals | null,
  ): void {
    const couldStart = server.serves || signal !== null;
    server.child = undefined;
    server.serves = false;
    if (this.#isStopping) return;
    if (server.isRemoved) {
      this.#servers.delete(name);
      if (server.isWantedBack) this.#start(name, newServer());
    } else if (code === 0) this.#say('warn', `${name} was stopped`, 'not restarting it');
    else if (!couldStart) this.#say('error', `${name} could not start`, 'see its output above');
    else this.#restartSoon(name, server, endText(name, code, signal));
    this.#tellIfOver();
  }

  #tellIfOver(): void {
    const isOver = [...this.#servers.values()].every(
      ({ child, restart }) => child === undefined && restart === undefined,
    );
    if (isOver) this.#options.onNoneLeft();
  }

  #restartSoon(name: string, server: LocalServer, text: string): void {
    const now = Date.now();
    server.endedAtMs = [...server.endedAtMs.filter(at => now - at < endsWithinMs), now];
    if (server.endedAtMs.length >= endsMax) {
      const often = `${endsMax} times within a minute and will not be restarted`;
      this.#say('error', text, `it failed ${often}; see its output above`);
      return;
    }
    this.#say('warn', text, `restarting it in ${restartAfterMs / 1000} s`);
    server.restart = setTimeout(() => {
      server.restart = undefined;
      this.#start(name, server);
    }, restartAfterMs);
  }

  #say(level: Level, what: string, next: string): void {
    const count = `${this.servingCount} of ${this.count} servers running`;
    this.#options.say(level, `${what}: ${count}; ${next}`);
  }
}

const newServer = (): LocalServer => ({
  child: undefined,
  serves: false,
  isRemoved: false,
  isWantedBack: false,
  restart: undefined,
  endedAtMs: [],
});

const endText = (name: string, code: number | null, signal: NodeJS.Signals | null): string =>
  signal === null ? `${name} exited (exit code ${code})` : `${name} was killed (${signal})`;

const hasEnded = ({ exitCode, signalCode }: ChildProcess): boolean =>
  exitCode !== null || signalCode !== null;

/** Announces the cluster shutdown. Resolves when the server acknowledges, exits or times out. */
async function silence(child: ChildProcess): Promise<void> {
  const word: ToServer = { type: 'clusterShutdown' };
  const silent = new Promise<void>(resolve => {
    child.on('message', ({ type }: FromServer) => {
      if (type === 'readyToStop') resolve();
    });
    child.once('exit', () => resolve());
    child.send(word, error => {
      // The server has exited or is still starting, so it has no leadership to transfer.
      if (error !== null) resolve();
    });
  });
  await Promise.race([silent, wait(silenceMaxMs, undefined, { ref: false })]);
}

export async function stopChild(child: ChildProcess): Promise<void> {
  if (hasEnded(child)) return;
  const exited = once(child, 'exit');
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), stopMaxMs);
  await exited;
  clearTimeout(timer);
}
