import { setTimeout as wait } from 'node:timers/promises';
import { formatAddress } from '../../../common/addresses.ts';
import { appendLines } from '../../logs/line-writer.ts';
import { readLastLines } from '../../logs/log-files.ts';
import type { ExecSpec, ExitResult, RunningInstance } from '../../spec/driver.ts';
import { CliInstance, type PollResult } from '../container/cli-instance.ts';
import {
  killRun,
  listObjects,
  readWarning,
  removeRuns,
  stopRun,
  workloadKinds,
} from './kubectl.ts';
import { getRunId, type KubernetesObject, listContainers } from './objects.ts';
import { PodLogs } from './pod-logs.ts';
import { describeUnscheduled, findExit, isReady } from './pod-status.ts';

const startPollMs = 1000;

/** Follows the Deployment or Job of one run of an instance, and its pod. */
export class RunMonitor {
  readonly #workload: KubernetesObject;
  readonly #logFile: string;
  readonly #logs: PodLogs;
  #pod: KubernetesObject | undefined;
  #exit: ExitResult | undefined;
  #hasBeenReady = false;

  constructor(workload: KubernetesObject, logFile: string, copiedUntilMs: number) {
    this.#workload = workload;
    this.#logFile = logFile;
    this.#logs = new PodLogs(workload, logFile, copiedUntilMs);
  }

  /** Waits until the pod runs or has ended. Logs why it waits, and rejects with that if aborted. */
  async waitForPod(signal: AbortSignal): Promise<void> {
    let reason = '';
    while (!signal.aborted) {
      // A failed command does not mean that the pod has failed.
      await this.refresh().catch(() => undefined);
      if (this.#exit !== undefined || this.#isRunning) return;
      const newReason = (await this.#describeWait().catch(() => undefined)) ?? reason;
      if (newReason !== reason) appendLines(this.#logFile, [`gossip-raft: waiting: ${newReason}`]);
      reason = newReason;
      await wait(startPollMs);
    }
    await this.#logs.close();
    throw new Error(`the pod did not start${reason && `: ${reason}`}`);
  }

  /** Reads the current status. */
  async refresh(): Promise<void> {
    const objects = await listObjects(`${workloadKinds},pods`, this.#workload.metadata.labels);
    const workload = objects.find(({ kind }) => kind !== 'Pod');
    const pods = objects.filter(({ kind }) => kind === 'Pod');
    const knownName = this.#pod?.metadata.name;
    const pod = pods.find(({ metadata }) => metadata.name === (knownName ?? metadata.name));
    this.#pod = pod ?? this.#pod;
    if (pod !== undefined) this.#logs.follow(pod);
    this.#exit ??= findExit(workload ?? this.#workload, pod) ?? this.#findRemoval(workload, pod);
  }

  /** Returns the instance. One that has no address yet, because it was adopted early, is ended. */
  toInstance(): CliInstance {
    const { labels } = this.#workload.metadata;
    if (!this.#isRunning) this.#exit ??= { isSuccess: false, message: 'the pod did not start' };
    return new CliInstance(getRunId(this.#workload), this.#listAddresses(), {
      poll: () => this.#poll(),
      stop: () => stopRun(labels),
      kill: () => killRun(labels),
      remove: async () => undefined,
      release: () => this.#logs.release(),
      toExecCommand: spec => this.#toExecCommand(spec),
    });
  }

  #toExecCommand({ service, command }: ExecSpec): string[] {
    const container = listContainers(this.#workload).find(entry => entry.service === service);
    if (container === undefined || this.#pod === undefined)
      throw new Error(`${service} is not running`);
    const target = [this.#pod.metadata.name, `--container=${container.name}`];
    return ['kubectl', 'exec', '--stdin', ...target, '--', ...command];
  }

  get #isRunning(): boolean {
    return this.#pod?.status.phase === 'Running' && this.#pod.status.podIP !== undefined;
  }

  async #describeWait(): Promise<string | undefined> {
    const pod = this.#pod;
    return (pod && describeUnscheduled(pod)) ?? readWarning(pod ?? this.#workload);
  }

  #findRemoval(
    workload: KubernetesObject | undefined,
    pod: KubernetesObject | undefined,
  ): ExitResult | undefined {
    // A pod that is stopping may still report an exit code.
    if (workload === undefined || workload.metadata.deletionTimestamp !== undefined) {
      const message = `the Kubernetes ${this.#workload.kind} was deleted`;
      return pod === undefined ? { isSuccess: false, message } : undefined;
    }
    // The cluster records an instance's address only once, so a new pod would be unreachable.
    const isReplaced =
      this.#pod !== undefined &&
      (pod === undefined || pod.metadata.deletionTimestamp !== undefined);
    return isReplaced
      ? { isSuccess: false, message: 'Kubernetes has replaced its pod' }
      : undefined;
  }

  async #poll(): Promise<PollResult> {
    if (this.#exit === undefined) await this.refresh();
    if (this.#exit !== undefined) return { end: await this.#finish(this.#exit) };
    const isPodReady = this.#pod !== undefined && isReady(this.#pod);
    this.#hasBeenReady ||= isPodReady;
    if (isPodReady) return { problem: '' };
    return { problem: this.#hasBeenReady ? 'the pod is not ready' : undefined };
  }

  /** Rejects, and is retried, until the pod is gone. Otherwise it could run beside its successor. */
  async #finish({ isSuccess, message }: ExitResult): Promise<ExitResult> {
    await this.#logs.close();
    await removeRuns(this.#workload.metadata.labels);
    return { isSuccess, message: `${message}\n${readLastLines(this.#logFile)}`.trimEnd() };
  }

  #listAddresses(): RunningInstance['addresses'] {
    const host = this.#pod?.status.podIP;
    if (host === undefined) return [];
    return listContainers(this.#workload).flatMap(({ service, ports }) =>
      ports.map(({ containerPort: port, protocol }) => ({
        service,
        port,
        address: `${formatAddress({ host, port })}${protocol === 'UDP' ? '/udp' : ''}`,
      })),
    );
  }
}
