import { appendFileSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { finished, Writable } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Container, ContainerInspectInfo } from 'dockerode';
import { rotate } from '../../logs/log-files.ts';
import type { Running } from '../../spec/driver.ts';
import type { ServiceWork } from '../../spec/unit-spec.ts';
import { ServiceHealth, usualHealth } from '../service-health.ts';
import { connectionLastsMs } from '../tcp-check.ts';
import { type ContainerEngine, isAnswer, isMissing } from './container-engine.ts';
import { commandHealth } from './container-health.ts';

const millisecondsPerSecond = 1000;
const retryMs = 250;
const over: readonly string[] = ['stopped', 'exited', 'dead', 'removing'];
const untilFinished = promisify(finished);

export type Followed = {
  readonly engine: ContainerEngine;
  readonly service: ServiceWork;
  readonly container: Container;
  /** Path of the log file, which all services of the instance share. */
  readonly output: string;
  readonly isAlone: boolean;
  /** Output up to this Unix time is already in the log file. */
  readonly copiedUntilMs: number;
};

/** Monitors a started or adopted container until it exits. */
export class ServiceContainer {
  readonly service: ServiceWork;
  /**
   * Resolves with the exit code, or undefined if the container was removed externally. Stays
   * pending while the engine is unresponsive.
   */
  readonly ended: Promise<number | undefined>;
  readonly addresses: Running['addresses'];
  readonly #container: Container;
  readonly #health: ServiceHealth;
  readonly #options: Followed;
  #copiedUntilMs: number;
  #exit: { readonly code: number | undefined } | undefined;

  private constructor(options: Followed, info: ContainerInspectInfo) {
    this.#options = options;
    this.#copiedUntilMs = options.copiedUntilMs;
    this.#container = options.container;
    this.service = options.service;
    this.addresses = addressesOf(options.service, info);
    this.#health = this.#healthOf(options);
    this.ended = this.#untilEnded();
  }

  static async follow(options: Followed): Promise<ServiceContainer> {
    return new ServiceContainer(options, await options.container.inspect());
  }

  /** Undefined until the container is known to have exited. */
  get exit(): { readonly code: number | undefined } | undefined {
    return this.#exit;
  }

  check(): Promise<string | undefined> {
    return this.#health.check();
  }

  async stop(): Promise<void> {
    const { stopSignal, stopGraceMs } = this.service;
    const graceEndsAtMs = performance.now() + stopGraceMs;
    const leftMs = (): number => Math.max(0, graceEndsAtMs - performance.now());
    while (leftMs() > 0 && !(await this.#hasTaken(stopSignal))) await wait(retryMs);
    await Promise.race([this.ended, wait(leftMs(), undefined, { ref: false })]);
    await this.kill();
  }

  /**
   * Sends SIGKILL until the container exits: it may still be starting, or the engine may be down.
   */
  async kill(): Promise<void> {
    while (this.#exit === undefined) {
      await this.#hasTaken('SIGKILL');
      await Promise.race([this.ended, wait(retryMs)]);
    }
  }

  /** Returns true if no retry is needed. An error response means the container is not running. */
  async #hasTaken(signal: string): Promise<boolean> {
    try {
      await this.#container.kill({ signal });
      return true;
    } catch (error) {
      return isAnswer(error);
    }
  }

  /**
   * The end of the log stream is the earliest and most reliable sign that a container has exited.
   */
  async #untilEnded(): Promise<number | undefined> {
    for (;;) {
      await this.#copyOutput().catch(() => undefined);
      const state = await this.#state();
      if (state === undefined || over.includes(state.Status)) {
        this.#exit = { code: state?.ExitCode };
        return state?.ExitCode;
      }
      await wait(retryMs);
    }
  }

  async #state(): Promise<ContainerInspectInfo['State'] | undefined> {
    for (;;) {
      try {
        return (await this.#container.inspect()).State;
      } catch (error) {
        if (isMissing(error)) return undefined;
        await wait(retryMs);
      }
    }
  }

  async #copyOutput(): Promise<void> {
    const { output, isAlone, service } = this.#options;
    const since = this.#copiedUntilMs / millisecondsPerSecond;
    const wanted = { follow: true, stdout: true, stderr: true, since } as const;
    mkdirSync(dirname(output), { recursive: true, mode: 0o700 });
    const stream = await this.#container.logs(wanted);
    const copy = new Writable({
      writev: (lines, done) => {
        const name = isAlone ? '' : `${service.name} | `;
        const text = lines.map(({ chunk }) => `${name}${chunk}`).join('');
        try {
          appendFileSync(output, text, { mode: 0o600 });
          this.#copiedUntilMs = Date.now();
        } catch {
          // Drop the output if the disk is full. Other services depend on the agent staying up.
        }
        rotate(output);
        done();
      },
    });
    // Batch lines that arrive together into one write, because some services log heavily.
    stream.on('data', () => copy.cork());
    this.#container.modem.demuxStream(stream, copy, copy);
    stream.on('data', () => copy.uncork());
    await untilFinished(stream);
  }

  #healthOf({ engine, service, container }: Followed): ServiceHealth {
    const { health } = service;
    const now = (): number => performance.now();
    if (health !== undefined) {
      return new ServiceHealth(health, commandHealth(engine, container, health), now);
    }
    return usualHealth(this.addresses[0]?.address, connectionLastsMs, now);
  }
}

const addressesOf = (
  { name, ports }: ServiceWork,
  { NetworkSettings: { Ports, Networks } }: ContainerInspectInfo,
): Running['addresses'] =>
  ports.map(port => {
    const [given] = Ports[`${port}/tcp`] ?? [];
    const own = Object.values(Networks)[0]?.IPAddress;
    const address = given === undefined ? `${own}:${port}` : `${given.HostIp}:${given.HostPort}`;
    return { service: name, port, address };
  });
