import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as wait } from 'node:timers/promises';
import { appendLines, LineSplitter } from '../../logs/line-writer.ts';
import { type KubernetesObject, listContainers } from './objects.ts';
import { listContainerStatuses } from './pod-status.ts';

const drainTimeoutMs = 5000;

type Follower = {
  /** The timestamp of the last copied line. The kubelet's timestamps sort as text. */
  copiedUntil: string;
  isComplete: boolean;
  command?: { readonly child: ChildProcess; readonly closed: Promise<void> } | undefined;
};

/** Copies the output of a pod's containers into the instance's log. */
export class PodLogs {
  readonly #logFile: string;
  readonly #containers: ReturnType<typeof listContainers>;
  readonly #followers: ReadonlyMap<string, Follower>;
  #isReleased = false;

  /** @param copiedUntilMs Output up to this Unix time is already in the log. */
  constructor(workload: KubernetesObject, logFile: string, copiedUntilMs: number) {
    this.#logFile = logFile;
    this.#containers = listContainers(workload);
    const copiedUntil = new Date(copiedUntilMs).toISOString();
    this.#followers = new Map(
      this.#containers.map(({ name }) => [name, { copiedUntil, isComplete: false }]),
    );
  }

  /** Follows every container that has started, and resumes streams that have broken. */
  follow(pod: KubernetesObject): void {
    if (this.#isReleased) return;
    for (const { name, state, lastState } of listContainerStatuses(pod)) {
      const follower = this.#followers.get(name);
      const hasRestarted = lastState.terminated !== undefined && state.running !== undefined;
      const hasExited = (state.terminated ?? lastState.terminated) !== undefined;
      if (follower === undefined || follower.isComplete || follower.command !== undefined) continue;
      if (!hasExited && state.running === undefined) continue;
      const args = [
        pod.metadata.name,
        `--container=${name}`,
        hasRestarted ? '--previous' : '--follow',
      ];
      this.#startCommand(follower, name, args, hasExited);
    }
  }

  /** Waits briefly for the output of containers that have exited, then stops following. */
  async close(): Promise<void> {
    const commands = [...this.#followers.values()].flatMap(({ command }) => command ?? []);
    const timeout = wait(drainTimeoutMs, undefined, { ref: false });
    await Promise.race([Promise.all(commands.map(({ closed }) => closed)), timeout]);
    for (const { child } of commands) child.kill();
  }

  /** Stops following for good. */
  release(): void {
    this.#isReleased = true;
    for (const { command } of this.#followers.values()) command?.child.kill();
  }

  #startCommand(follower: Follower, container: string, args: string[], hasExited: boolean): void {
    const { copiedUntil } = follower;
    const flags = ['--timestamps', `--since-time=${copiedUntil}`];
    const child = spawn('kubectl', ['logs', ...args, ...flags], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const { service } = this.#containers.find(({ name }) => name === container) ?? {};
    const splitter = new LineSplitter();
    const copy = (lines: readonly string[]): void => {
      // `--since-time` is rounded down to a second, so lines that were copied before come again.
      const newLines = lines.flatMap(line => {
        const [, timestamp, text = line] = /^(\d{4}-\S+) (.*)$/s.exec(line) ?? [];
        if (timestamp !== undefined && timestamp <= copiedUntil) return [];
        follower.copiedUntil = timestamp ?? follower.copiedUntil;
        return text;
      });
      appendLines(this.#logFile, newLines, this.#containers.length > 1 ? service : undefined);
    };
    child.stdout?.on('data', chunk => copy(splitter.push(chunk)));
    const closed = new Promise<void>(resolve => {
      // A command that cannot be spawned also closes, and is retried.
      child.on('error', () => undefined);
      child.once('close', code => {
        copy(splitter.flush());
        follower.isComplete = hasExited && code === 0;
        follower.command = undefined;
        resolve();
      });
    });
    follower.command = { child, closed };
  }
}
