import { addAbortSignal, type Readable } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import type { Container, ContainerInspectInfo } from 'dockerode';
import { msPerSecond } from '../../../common/units.ts';
import { formatUdpAddress } from '../../../machines/services/instance.ts';
import { appendLines } from '../../logs/line-writer.ts';
import {
  type ExecSpec,
  type RunningCommand,
  type RunningInstance,
  waitForever,
} from '../../spec/driver.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { createDefaultHealth, ServiceHealth } from '../service-health.ts';
import { connectionHoldMs } from '../tcp-check.ts';
import { type ContainerEngine, isErrorResponse, isNotFoundError } from './container-engine.ts';
import { execInContainer } from './container-exec.ts';
import { createCommandProbe } from './container-health.ts';
import { listDirectAddresses } from './container-isolation.ts';
import { LogFrameDecoder } from './log-frames.ts';

const retryDelayMs = 250;
const exitedStates: readonly string[] = ['stopped', 'exited', 'dead', 'removing'];

export type MonitorOptions = {
  readonly engine: ContainerEngine;
  readonly service: ServiceSpec;
  readonly container: Container;
  /** Path of the log file, which all services of the instance share. */
  readonly logFile: string;
  readonly isOnlyService: boolean;
  /** Output up to this Unix time is already in the log file. */
  readonly copiedUntilMs: number;
};

/** Monitors a started or adopted container until it exits. */
export class ServiceContainer {
  readonly service: ServiceSpec;
  /**
   * Resolves with the exit code, or undefined if the container was removed externally. Stays
   * pending while the engine is unresponsive.
   */
  readonly ended: Promise<number | undefined>;
  readonly addresses: RunningInstance['addresses'];
  readonly #container: Container;
  readonly #health: ServiceHealth;
  readonly #options: MonitorOptions;
  readonly #logDecoder: LogFrameDecoder;
  readonly #released = new AbortController();
  #logsCopiedUntilMs: number;
  #exit: { readonly code: number | undefined } | undefined;

  private constructor(options: MonitorOptions, info: ContainerInspectInfo) {
    this.#options = options;
    this.#logsCopiedUntilMs = options.copiedUntilMs;
    this.#container = options.container;
    this.service = options.service;
    this.#logDecoder = new LogFrameDecoder(options.service);
    this.addresses =
      listDirectAddresses(options.service) ?? resolveAddresses(options.service, info);
    this.#health = this.#createHealth(options);
    this.ended = this.#waitForExit();
  }

  static async follow(options: MonitorOptions): Promise<ServiceContainer> {
    return new ServiceContainer(options, await options.container.inspect());
  }

  /** Undefined until the container is known to have exited. */
  get exit(): { readonly code: number | undefined } | undefined {
    return this.#exit;
  }

  check(): Promise<string | undefined> {
    return this.#health.check();
  }

  exec(spec: ExecSpec): Promise<RunningCommand> {
    return execInContainer(this.#options.engine, this.#container, spec);
  }

  release(): void {
    this.#released.abort();
  }

  async stop(): Promise<void> {
    const { stopSignal, stopGraceMs } = this.service;
    const graceEndsAtMs = performance.now() + stopGraceMs;
    const remainingMs = (): number => Math.max(0, graceEndsAtMs - performance.now());
    while (remainingMs() > 0 && !(await this.#trySignal(stopSignal))) await wait(retryDelayMs);
    await Promise.race([this.ended, wait(remainingMs(), undefined, { ref: false })]);
    await this.kill();
  }

  /**
   * Sends SIGKILL until the container exits: it may still be starting, or the engine may be down.
   */
  async kill(): Promise<void> {
    while (this.#exit === undefined && !this.#released.signal.aborted) {
      await this.#trySignal('SIGKILL');
      await Promise.race([this.ended, wait(retryDelayMs)]);
    }
  }

  /**
   * Signals the container. Returns false if the engine did not respond, so the caller can retry. An
   * error response means that the container is not running.
   */
  async #trySignal(signal: string): Promise<boolean> {
    try {
      await this.#container.kill({ signal });
      return true;
    } catch (error) {
      return isErrorResponse(error);
    }
  }

  /**
   * Waits for the container to exit and returns its exit code. Follows the log stream, whose end is
   * the earliest and most reliable sign of an exit.
   */
  async #waitForExit(): Promise<number | undefined> {
    for (;;) {
      await this.#copyOutput().catch(() => undefined);
      const state = await this.#inspectState();
      if (this.#released.signal.aborted) return waitForever();
      if (state === undefined || exitedStates.includes(state.Status)) {
        this.#writeLines(this.#logDecoder.flush());
        this.#exit = { code: state?.ExitCode };
        return state?.ExitCode;
      }
      await wait(retryDelayMs);
    }
  }

  async #inspectState(): Promise<ContainerInspectInfo['State'] | undefined> {
    for (;;) {
      try {
        return (await this.#container.inspect()).State;
      } catch (error) {
        if (isNotFoundError(error)) return undefined;
        await wait(retryDelayMs);
      }
    }
  }

  async #copyOutput(): Promise<void> {
    const sinceSeconds = this.#logsCopiedUntilMs / msPerSecond;
    const options = { follow: true, stdout: true, stderr: true, since: sinceSeconds } as const;
    this.#logDecoder.restart();
    const output = (await this.#container.logs(options)) as Readable;
    for await (const chunk of addAbortSignal(this.#released.signal, output)) {
      // The clock is rounded down, so the output may be stamped within the next millisecond.
      this.#logsCopiedUntilMs = Date.now() + 1;
      this.#writeLines(this.#logDecoder.push(chunk as Buffer));
    }
  }

  #writeLines(lines: readonly string[]): void {
    const { logFile, isOnlyService, service } = this.#options;
    appendLines(logFile, lines, isOnlyService ? undefined : service.name);
  }

  #createHealth({ engine, service, container }: MonitorOptions): ServiceHealth {
    const { health } = service;
    const now = (): number => performance.now();
    if (health !== undefined) {
      return new ServiceHealth(health, createCommandProbe(engine, container, health), now);
    }
    return createDefaultHealth(this.addresses, connectionHoldMs, now);
  }
}

function resolveAddresses(
  { name, ports, udpPorts = [] }: ServiceSpec,
  { NetworkSettings: { Ports, Networks } }: ContainerInspectInfo,
): RunningInstance['addresses'] {
  const resolve = (port: number, protocol: string): string => {
    const [binding] = Ports[`${port}/${protocol}`] ?? [];
    const containerIp = Object.values(Networks)[0]?.IPAddress;
    return binding === undefined
      ? `${containerIp}:${port}`
      : `${binding.HostIp}:${binding.HostPort}`;
  };
  return [
    ...ports.map(port => ({ service: name, port, address: resolve(port, 'tcp') })),
    ...udpPorts.map(port => ({
      service: name,
      port,
      address: formatUdpAddress(resolve(port, 'udp')),
    })),
  ];
}
