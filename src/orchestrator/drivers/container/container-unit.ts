import { constants } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';
import { readLastLines } from '../../logs/log-files.ts';
import type {
  ExecSpec,
  ExitResult,
  RunId,
  RunningCommand,
  RunningInstance,
} from '../../spec/driver.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { isInitService } from '../start-order.ts';
import type { ServiceContainer } from './service-container.ts';

const dependencyPollMs = 100;
const removalTimeoutMs = 10_000;
const signalExitCodeBase = 128;

/** The containers of one instance, in start order. When one exits, the others are stopped. */
export class ContainerUnit implements RunId, RunningInstance {
  readonly instance: string;
  readonly epoch: number;
  readonly ended: Promise<ExitResult>;
  readonly #mainContainers: readonly ServiceContainer[];
  readonly #logFile: string;
  #isStopping = false;

  /** `remove` is called after all containers have exited, to delete them and their networks. */
  constructor(
    { instance, epoch }: RunId,
    containers: readonly ServiceContainer[],
    logFile: string,
    remove: () => Promise<unknown>,
  ) {
    this.instance = instance;
    this.epoch = epoch;
    const services = containers.map(({ service }) => service);
    this.#mainContainers = containers.filter(
      ({ service: { name } }) => !isInitService(services, name),
    );
    this.#logFile = logFile;
    this.ended = this.#waitForExit(remove);
  }

  get addresses(): RunningInstance['addresses'] {
    return this.#mainContainers.flatMap(({ addresses }) => addresses);
  }

  stop(): void {
    this.#isStopping = true;
    this.#stopAll().catch(() => undefined);
  }

  kill(): void {
    this.#isStopping = true;
    for (const container of this.#mainContainers) container.kill().catch(() => undefined);
  }

  release(): void {
    for (const container of this.#mainContainers) container.release();
  }

  async check(): Promise<string | undefined> {
    const results = await Promise.all(this.#mainContainers.map(container => container.check()));
    const failedIndex = results.findIndex(result => result !== undefined && result !== '');
    if (failedIndex !== -1)
      return `${this.#mainContainers[failedIndex]?.service.name}: ${results[failedIndex]}`;
    return results.includes(undefined) ? undefined : '';
  }

  async exec(spec: ExecSpec): Promise<RunningCommand> {
    const container = this.#mainContainers.find(({ service }) => service.name === spec.service);
    if (container === undefined) throw new Error(`${spec.service} is not running`);
    return container.exec(spec);
  }

  /** Stops the containers in reverse order, so dependents stop before their dependencies. */
  async #stopAll(): Promise<void> {
    for (const container of this.#mainContainers.toReversed()) await container.stop();
  }

  async #waitForExit(remove: () => Promise<unknown>): Promise<ExitResult> {
    const firstExit = await Promise.race(
      this.#mainContainers.map(async ({ service, ended }) => ({ service, code: await ended })),
    );
    // The services of an instance run together, so stop the others when one exits.
    if (!this.#isStopping) await this.#stopAll();
    await Promise.all(this.#mainContainers.map(({ ended }) => ended));
    const reason = this.#isStopping
      ? describeExit(firstExit.code)
      : describeUnexpectedExit(firstExit.service, firstExit.code);
    const prefix = this.#mainContainers.length > 1 ? `${firstExit.service.name}: ` : '';
    const message = `${prefix}${reason}\n${readLastLines(this.#logFile)}`.trimEnd();
    // All containers have exited, so an unresponsive engine must not delay the exit report.
    await Promise.race([remove(), wait(removalTimeoutMs, undefined, { ref: false })]);
    return { isSuccess: firstExit.code === 0, message };
  }
}

/** Describes an unexpected container exit. */
export const describeUnexpectedExit = (
  { memoryMib }: ServiceSpec,
  code: number | undefined,
): string =>
  // Engines do not report out-of-memory kills reliably, so infer them from SIGKILL.
  code === signalExitCodeBase + constants.signals.SIGKILL && memoryMib > 0
    ? `${describeExit(code)}, most likely over its memory limit of ${memoryMib} MiB`
    : describeExit(code);

function describeExit(code: number | undefined): string {
  if (code === undefined) return 'the container was removed externally';
  const signal = Object.entries(constants.signals).find(
    ([, number]) => number === code - signalExitCodeBase,
  );
  return signal === undefined ? `exit code ${code}` : `exit code ${code}, killed by ${signal[0]}`;
}

/** Waits for a service's dependencies. Rejects if one exits without meeting its condition. */
export async function waitForDependencies(
  { after: dependencies }: ServiceSpec,
  startedContainers: readonly ServiceContainer[],
  signal: AbortSignal,
): Promise<void> {
  for (const { service: name, is: condition } of dependencies) {
    const dependency = startedContainers.find(({ service }) => service.name === name);
    while (dependency !== undefined && !(await meetsCondition(dependency, condition))) {
      signal.throwIfAborted();
      await wait(dependencyPollMs);
    }
  }
  signal.throwIfAborted();
}

async function meetsCondition(
  container: ServiceContainer,
  condition: ServiceSpec['after'][number]['is'],
): Promise<boolean> {
  const { service, exit } = container;
  if (condition === 'started') return true;
  if (exit === undefined) return condition === 'healthy' && (await container.check()) === '';
  if (condition === 'completed' && exit.code === 0) return true;
  throw new Error(
    `dependency ${service.name} failed: ${describeUnexpectedExit(service, exit.code)}`,
  );
}
