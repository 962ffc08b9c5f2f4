import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, openSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { createPrivateFolder } from '../../common/platform/private-files.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { withAllowListOf } from '../../config/restart-settings.ts';
import { defaultWorkloads } from '../../config/workloads-settings.ts';
import { mainPath } from '../../launcher/node-command.ts';
import {
  type AgentSettings,
  agentLogName,
  askAgent,
  type ChannelToAgent,
  connectToAgent,
  type DriverProblem,
  openIpcChannel,
} from '../../orchestrator/daemon/control.ts';
import { killAgent } from '../../orchestrator/daemon/state-files.ts';
import { rotateLogIfFull } from '../../orchestrator/logs/log-files.ts';
import { LogReader } from '../../orchestrator/logs/log-reader.ts';
import { resolveOutputRoot } from '../../storage/fs/output-root.ts';

const restartDelayMs = 1000;
const attachTimeoutMs = 5000;
const livenessCheckIntervalMs = 2000;
/**
 * Number of consecutive liveness checks without a heartbeat after which the agent is killed.
 * Counting checks instead of elapsed time avoids killing a healthy agent after this process has
 * stalled.
 */
const missedChecksMax = 5;
/** Number of liveness checks within which a new agent must send its first heartbeat. */
const startupChecksMax = 30;
/**
 * Maximum number of times that `stop` tries to shut the agent down cleanly. Without a limit, an
 * agent that crashes at startup would be restarted forever.
 */
const stopAttemptsMax = 3;
/** This many agents in a row that end before their first heartbeat are a condition. */
const failedStartsMax = 3;
/** Variables that a shell or systemd changes with every start. */
const volatileVariables = /^(_|OLDPWD|SHLVL|INVOCATION_ID|JOURNAL_STREAM|SYSTEMD_EXEC_PID)$/;

export const getAgentDirectory = (name: string, { dataRoot }: LoadedConfiguration): string =>
  join(resolveOutputRoot(dataRoot, name), 'services', name);

/**
 * Supervises the agent: a process that runs a server's services and outlives it. An agent that an
 * earlier server has left is kept if a new one would be the same. Otherwise a new one takes over.
 */
export class AgentProcess {
  readonly #serverName: string;
  readonly #directory: string;
  readonly #log: LogReader;
  readonly #identifyHistory: () => unknown;
  /** Identifies the code, the settings and the privileges that a new agent would have. */
  readonly #launchId: string;
  readonly #supervision: Promise<void>;
  #settings: AgentSettings;
  #channel: ChannelToAgent | undefined;
  #sentState = '';
  #driverProblems: readonly DriverProblem[] = [];
  #failedStarts = 0;
  #stopRequest: { readonly stopsAll: boolean } | undefined;

  /**
   * @param configuration The configuration the server started with. Rereading an edited file could
   * point a restarted agent at another directory, where it would not find the running instances.
   * @param identifyHistory Its result changes with a restore, after which the log positions that an
   * agent has seen no longer hold.
   */
  constructor(node: string, configuration: LoadedConfiguration, identifyHistory: () => unknown) {
    this.#serverName = node;
    this.#directory = getAgentDirectory(node, configuration);
    this.#identifyHistory = identifyHistory;
    this.#settings = {
      ...configuration,
      launcherPid: process.connected ? process.ppid : undefined,
    };
    this.#launchId = identifyLaunch(this.#settings);
    this.#log = new LogReader(join(this.#directory, agentLogName));
    this.#log.skipToEnd();
    this.#supervision = this.#supervise();
  }

  /** Gives this agent and its successors an edited allow list. Returns whether the list changed. */
  updateAllowList(edited: LoadedConfiguration): boolean {
    const { workloads } = this.#settings;
    const updated = withAllowListOf(workloads, edited);
    if (isDeepStrictEqual(updated, workloads)) return false;
    this.#settings = { ...this.#settings, workloads: updated };
    this.#sendState().catch(() => undefined);
    return true;
  }

  listConditions(): ConditionReport[] {
    const server = this.#serverName;
    if (this.#failedStarts >= failedStartsMax)
      return [{ code: 'agentDown', cause: `the agent of ${server} does not start` }];
    return this.#driverProblems.map(({ driver, problem }) => ({
      code: 'driverUnusable',
      cause: `${server} cannot use the ${driver} driver`,
      remedy: `${problem.replace(/^./, letter => letter.toUpperCase())}.`,
    }));
  }

  /**
   * Stops the agent's fenced instances, or with `stopsAll` every instance. The agent stays if it has
   * traffic to serve. A crashed agent is restarted so that it can stop the instances.
   */
  async stop(request: { readonly stopsAll: boolean }): Promise<void> {
    this.#stopRequest = request;
    await this.#sendState();
    await this.#channel?.send({ type: 'stop', ...request });
    await this.#supervision;
  }

  async #supervise(): Promise<void> {
    for (let stopAttempts = 0; stopAttempts < stopAttemptsMax;) {
      const hasStopped = await this.#follow((await this.#attach()) ?? (await this.#spawn()));
      this.#copyLog();
      if (this.#stopRequest === undefined) await wait(restartDelayMs);
      else if (hasStopped) return;
      else stopAttempts += 1;
    }
  }

  async #attach(): Promise<Session | undefined> {
    const channel = await connectToAgent(this.#directory);
    if (channel === undefined) return undefined;
    const response = await askAgent(channel, { type: 'attach', ...this.#state }, attachTimeoutMs);
    if (response?.type === 'heartbeat')
      return { channel, hasStarted: true, kill: () => killAgent(this.#directory) };
    channel.close();
    return undefined;
  }

  async #spawn(): Promise<Session> {
    const output = this.#openLog();
    const child: ChildProcess = spawn(process.execPath, [mainPath, 'agent', this.#serverName], {
      // The IPC channel closes when this process exits for any reason, which notifies the agent.
      stdio: ['ignore', output, output, 'ipc'],
      detached: true,
    });
    if (output !== 'inherit') closeSync(output);
    const channel: ChannelToAgent = openIpcChannel(child);
    const { fingerprint } = this.#state;
    await channel.send({ type: 'start', settings: this.#settings, fingerprint });
    return { channel, hasStarted: false, kill: () => child.kill('SIGKILL') };
  }

  /** The agent outlives this server, and must not keep its output open or lose its own. */
  #openLog(): number | 'inherit' {
    try {
      createPrivateFolder(this.#directory);
      return openSync(join(this.#directory, agentLogName), 'a', 0o600);
    } catch {
      return 'inherit';
    }
  }

  #copyLog(): void {
    try {
      for (const { text } of this.#log.readNew()) process.stderr.write(`${text}\n`);
      rotateLogIfFull(join(this.#directory, agentLogName));
    } catch {
      // The next heartbeat tries again.
    }
  }

  /** Follows an agent until it disconnects, and kills it if it hangs. Returns whether it has stopped. */
  async #follow({ channel, hasStarted, kill }: Session): Promise<boolean> {
    this.#channel = channel;
    this.#sentState = '';
    if (this.#stopRequest) await channel.send({ type: 'stop', ...this.#stopRequest });
    let missedChecks = hasStarted ? 0 : missedChecksMax - startupChecksMax;
    const timer = setInterval(() => {
      missedChecks += 1;
      if (missedChecks > missedChecksMax) kill();
    }, livenessCheckIntervalMs);
    let hasStopped = false;
    let hasResponded = hasStarted;
    for (let message = await channel.receive(); message; message = await channel.receive()) {
      missedChecks = 0;
      hasResponded = true;
      this.#failedStarts = 0;
      hasStopped ||= message.type === 'stopped';
      if (message.type === 'heartbeat') this.#driverProblems = message.driverProblems;
      this.#copyLog();
      await this.#sendState();
    }
    clearInterval(timer);
    this.#channel = undefined;
    if (!hasResponded) this.#failedStarts += 1;
    return hasStopped;
  }

  get #state() {
    const fingerprint = JSON.stringify([this.#launchId, this.#identifyHistory()]);
    return { fingerprint, allow: (this.#settings.workloads ?? defaultWorkloads).allow };
  }

  /** Sends the state if it has changed. A new cluster gets its ID only after the agent has started. */
  async #sendState(): Promise<void> {
    const state = this.#state;
    if (JSON.stringify(state) === this.#sentState) return;
    this.#sentState = JSON.stringify(state);
    await this.#channel?.send({ type: 'update', ...state });
  }
}

type Session = {
  readonly channel: ChannelToAgent;
  readonly hasStarted: boolean;
  readonly kill: () => void;
};

function identifyLaunch({ workloads, ...settings }: AgentSettings): string {
  const files = [process.execPath, mainPath].map(path => {
    const { ino, ctimeMs } = statSync(path, { throwIfNoEntry: false }) ?? {};
    return [path, ino, ctimeMs];
  });
  const variables = Object.entries(process.env).filter(([name]) => !volatileVariables.test(name));
  const user = [process.getuid?.(), process.getgroups?.()];
  const launch = [files, variables, user, settings, { ...workloads, allow: undefined }];
  return createHash('sha256').update(JSON.stringify(launch)).digest('hex');
}
