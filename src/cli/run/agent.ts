import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { StartupError } from '../../common/errors/startup-error.ts';
import { createPrivateFolder } from '../../common/platform/private-files.ts';
import { surviveHangUp } from '../../common/platform/signals.ts';
import { listenInFolder } from '../../common/platform/unix-socket.ts';
import {
  type ChannelFromAgent,
  controlSocketName,
  openIpcChannel,
  openSocketChannel,
} from '../../orchestrator/daemon/control.ts';
import { sendListeners, waitUntilDrained } from '../../orchestrator/daemon/handover.ts';
import { killDrainingAgents } from '../../orchestrator/daemon/state-files.ts';
import { readStartTime } from '../../orchestrator/drivers/process/process-record.ts';
import { exitWithError } from '../support/fail.ts';
import { stopOnSignal } from '../support/stop-on-signal.ts';
import { getAgentDirectory } from './agent-process.ts';
import { type RunningAgent, startAgent } from './start-agent.ts';

const tickIntervalMs = 1000;
/**
 * How long an agent waits for its server to restart. After that, the cluster replaces its replicas,
 * and an agent without instances closes its published ports.
 */
const restartMaxMs = 120_000;

/**
 * `gossip-raft agent NAME`: runs the services of one server. The server spawns this command and
 * sends its configuration over IPC.
 */
export async function runAgent(name: string): Promise<void> {
  surviveHangUp();
  if (process.send === undefined) {
    throw new StartupError(
      'the agent cannot be run directly; start its server with: gossip-raft server NAME',
    );
  }
  const channel: ChannelFromAgent = openIpcChannel(process);
  const message = await channel.receive();
  if (message?.type !== 'start') return;
  const { settings, fingerprint } = message;
  const directory = getAgentDirectory(name, settings);
  createPrivateFolder(directory);
  const { launcherPid } = settings;
  const lifecyclePromise = startAgent(name, settings, directory).then(
    running => new AgentLifecycle(running, { directory, fingerprint, launcherPid }),
  );
  let stopsAll = false;
  process.once('SIGINT', () => {
    stopsAll = true;
  });
  stopOnSignal(async () => (await lifecyclePromise).shutDown(stopsAll), { outlivesParent: true });
  await (await lifecyclePromise).run(channel);
}

type LifecycleOptions = {
  readonly directory: string;
  readonly fingerprint: string;
  readonly launcherPid: number | undefined;
};

/** Follows the servers that come and go, until another agent takes over or nothing is left to serve. */
class AgentLifecycle {
  readonly #running: RunningAgent;
  readonly #options: LifecycleOptions;
  #fingerprint: string;
  #server: ChannelFromAgent | undefined;
  #serverLeftAtMs = 0;
  /** Set from a planned stop of the server until its successor, or that one's agent, has taken over. */
  #isStandingBy = false;
  #isReleased = false;
  /** The changes of state run one after another. */
  #lastChange: Promise<unknown> = Promise.resolve();

  constructor(running: RunningAgent, options: LifecycleOptions) {
    this.#running = running;
    this.#options = options;
    this.#fingerprint = options.fingerprint;
  }

  async run(firstServer: ChannelFromAgent): Promise<void> {
    const listener = createServer(socket => {
      this.#serveConnection(openSocketChannel(socket)).catch(exitWithError);
    });
    const address = { folder: this.#options.directory, name: controlSocketName, mode: 0o600 };
    await listenInFolder(listener, address).catch(({ message }: Error) => {
      process.stderr.write(`a restart will interrupt the traffic of the services: ${message}\n`);
    });
    setInterval(() => this.#tick().catch(exitWithError), tickIntervalMs);
    await this.#followServer(firstServer);
  }

  /** Stops the fenced instances, or all, and everything else. The caller then exits. */
  shutDown(stopsAll: boolean): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#isReleased) return;
      await this.#running.agent.standBy(wait, { stopsAll });
      await this.#close();
    });
  }

  async #close(): Promise<void> {
    await this.#running.close();
    killDrainingAgents(this.#options.directory);
    await this.#server?.send({ type: 'stopped' });
  }

  #inTurn<Result>(change: () => Promise<Result>): Promise<Result> {
    const result = this.#lastChange.then(change);
    this.#lastChange = result.catch(() => undefined);
    return result;
  }

  async #serveConnection(channel: ChannelFromAgent): Promise<void> {
    const message = await channel.receive();
    await this.#lastChange;
    if (this.#isReleased) return channel.close();
    if (message?.type === 'release') return this.#handOver(channel, message.socketName);
    if (message?.type !== 'attach' || message.fingerprint !== this.#fingerprint)
      return channel.close();
    this.#isStandingBy = false;
    this.#running.setAllowList(message.allow);
    this.#running.agent.resume();
    await this.#followServer(channel);
  }

  async #followServer(server: ChannelFromAgent): Promise<void> {
    this.#server = server;
    await this.#sendHeartbeat();
    for (let message = await server.receive(); message; message = await server.receive()) {
      if (message.type === 'update') {
        this.#fingerprint = message.fingerprint;
        this.#running.setAllowList(message.allow);
      } else if (message.type === 'stop') {
        const { stopsAll } = message;
        await this.#inTurn(() => this.#handleServerStop(server, stopsAll));
      }
    }
    if (this.#server !== server) return;
    this.#server = undefined;
    this.#serverLeftAtMs = performance.now();
  }

  async #handleServerStop(server: ChannelFromAgent, stopsAll: boolean): Promise<void> {
    const { agent } = this.#running;
    if (!stopsAll) await this.#running.vacate();
    await agent.standBy(wait, { stopsAll });
    if (stopsAll || !(agent.isBusy || this.#hasPublishedPorts)) {
      await this.#close();
      process.exit(0);
    }
    this.#serverLeftAtMs = performance.now();
    this.#isStandingBy = true;
    await server.send({ type: 'stopped' });
    server.close();
  }

  async #handOver(successor: ChannelFromAgent, socketName: string): Promise<never> {
    const { proxy } = this.#running;
    this.#isReleased = true;
    this.#server?.close();
    const listeners = await this.#inTurn(() => this.#running.release());
    await sendListeners(this.#options.directory, socketName, [...listeners.values()]);
    const keys = [...listeners.keys()];
    await successor.send({ type: 'released', keys, endpoint: proxy.status().door });
    // A successor that dies also ends the wait, so that the next one finds the ports free.
    await successor.receive();
    this.#isStandingBy = false;
    proxy.drain();
    await successor.send({ type: 'draining' });
    await waitUntilDrained();
    process.exit(0);
  }

  get #hasPublishedPorts(): boolean {
    return this.#running.proxy.status().listensOn.length > 0;
  }

  async #sendHeartbeat(): Promise<void> {
    const driverProblems = this.#running.listDriverProblems();
    await this.#server?.send({ type: 'heartbeat', driverProblems });
  }

  async #tick(): Promise<void> {
    if (this.#server !== undefined) return this.#sendHeartbeat();
    const { agent, reportStandBy } = this.#running;
    const { directory, launcherPid } = this.#options;
    const expectsServer = performance.now() - this.#serverLeftAtMs < restartMaxMs;
    if (this.#isStandingBy && expectsServer && agent.isBusy) reportStandBy().catch(() => undefined);
    if (!agent.isLeaseExpired) return;
    // The local cluster has ended while this server was down.
    if (launcherPid !== undefined && readStartTime(launcherPid) === undefined)
      process.kill(process.pid, 'SIGINT');
    if (this.#isReleased) return;
    const isNeeded = agent.isBusy || (expectsServer && this.#hasPublishedPorts);
    if (!isNeeded || (!existsSync(directory) && !agent.isBusy)) process.exit(0);
  }
}
