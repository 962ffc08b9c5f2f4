import { constants } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';
import { lastLines } from '../../logs/log-files.ts';
import type { End, Running, Start } from '../../spec/driver.ts';
import type { ServiceWork } from '../../spec/unit-spec.ts';
import { isPreparation } from '../start-order.ts';
import type { ServiceContainer } from './service-container.ts';

const pollMs = 100;
const removalMaxMs = 10_000;
const signalBase = 128;

/** The containers of one instance, in start order. When one exits, the others are stopped. */
export class ContainerUnit implements Start, Running {
  readonly instance: string;
  readonly epoch: number;
  readonly ended: Promise<End>;
  readonly #servers: readonly ServiceContainer[];
  readonly #output: string;
  #isUnwanted = false;

  /** `remove` is called after exit to delete the unit's containers and networks. */
  constructor(
    { instance, epoch }: Start,
    containers: readonly ServiceContainer[],
    output: string,
    remove: () => Promise<unknown>,
  ) {
    this.instance = instance;
    this.epoch = epoch;
    const services = containers.map(({ service }) => service);
    this.#servers = containers.filter(({ service: { name } }) => !isPreparation(services, name));
    this.#output = output;
    this.ended = this.#untilEnded(remove);
  }

  get addresses(): Running['addresses'] {
    return this.#servers.flatMap(({ addresses }) => addresses);
  }

  stop(): void {
    this.#isUnwanted = true;
    this.#stopAll().catch(() => undefined);
  }

  kill(): void {
    this.#isUnwanted = true;
    for (const one of this.#servers) one.kill().catch(() => undefined);
  }

  async check(): Promise<string | undefined> {
    const verdicts = await Promise.all(this.#servers.map(one => one.check()));
    const bad = verdicts.findIndex(verdict => verdict !== undefined && verdict !== '');
    if (bad !== -1) return `${this.#servers[bad]?.service.name}: ${verdicts[bad]}`;
    return verdicts.includes(undefined) ? undefined : '';
  }

  /** Stops the containers in reverse order, so dependents stop before their dependencies. */
  async #stopAll(): Promise<void> {
    for (const one of this.#servers.toReversed()) await one.stop();
  }

  async #untilEnded(remove: () => Promise<unknown>): Promise<End> {
    const first = await Promise.race(
      this.#servers.map(async ({ service, ended }) => ({ service, code: await ended })),
    );
    // When one service exits, the rest of the unit stops too.
    if (!this.#isUnwanted) await this.#stopAll();
    await Promise.all(this.#servers.map(({ ended }) => ended));
    const how = this.#isUnwanted ? exitText(first.code) : endText(first.service, first.code);
    const who = this.#servers.length > 1 ? `${first.service.name}: ` : '';
    const message = `${who}${how}\n${lastLines(this.#output)}`.trimEnd();
    // All containers have exited, so an unresponsive engine must not delay the exit report.
    await Promise.race([remove(), wait(removalMaxMs, undefined, { ref: false })]);
    return { isSuccess: first.code === 0, message };
  }
}

/** Describes an unexpected container exit. */
export const endText = ({ memoryMib }: ServiceWork, code: number | undefined): string =>
  // Engines do not report out-of-memory kills reliably, so infer them from SIGKILL.
  code === signalBase + constants.signals.SIGKILL && memoryMib > 0
    ? `${exitText(code)}, most likely over its memory limit of ${memoryMib} MiB`
    : exitText(code);

function exitText(code: number | undefined): string {
  if (code === undefined) return 'the container was removed externally';
  const signal = Object.entries(constants.signals).find(
    ([, number]) => number === code - signalBase,
  );
  return signal === undefined ? `exit code ${code}` : `exit code ${code}, killed by ${signal[0]}`;
}

/** Waits for a service's dependencies. Rejects if one exits without meeting its condition. */
export async function untilReady(
  { after }: ServiceWork,
  started: readonly ServiceContainer[],
  isUnwanted: AbortSignal,
): Promise<void> {
  for (const { service: name, is } of after) {
    const other = started.find(({ service }) => service.name === name);
    while (other !== undefined && !(await hasReached(other, is))) {
      isUnwanted.throwIfAborted();
      await wait(pollMs);
    }
  }
  isUnwanted.throwIfAborted();
}

async function hasReached(
  container: ServiceContainer,
  is: ServiceWork['after'][number]['is'],
): Promise<boolean> {
  const { service, exit } = container;
  if (is === 'started') return true;
  if (exit === undefined) return is === 'healthy' && (await container.check()) === '';
  if (is === 'completed' && exit.code === 0) return true;
  throw new Error(`dependency ${service.name} failed: ${endText(service, exit.code)}`);
}
