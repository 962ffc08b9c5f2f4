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

/** The containers of one instance, in the order of their start: they live and end together. */
export class ContainerUnit implements Start, Running {
  readonly instance: string;
  readonly epoch: number;
  readonly ended: Promise<End>;
  readonly #servers: readonly ServiceContainer[];
  readonly #output: string;
  #isUnwanted = false;

  /** `remove` takes away what is left of it. */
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

  /** Whoever needs others ends before them. */
  async #stopAll(): Promise<void> {
    for (const one of this.#servers.toReversed()) await one.stop();
  }

  async #untilEnded(remove: () => Promise<unknown>): Promise<End> {
    const first = await Promise.race(
      this.#servers.map(async ({ service, ended }) => ({ service, code: await ended })),
    );
    // They were no use without it.
    if (!this.#isUnwanted) await this.#stopAll();
    await Promise.all(this.#servers.map(({ ended }) => ended));
    const how = this.#isUnwanted ? exitText(first.code) : endText(first.service, first.code);
    const who = this.#servers.length > 1 ? `${first.service.name}: ` : '';
    const message = `${who}${how}\n${lastLines(this.#output)}`.trimEnd();
    // Nothing of it runs: that must not wait for an engine that has fallen silent.
    await Promise.race([remove(), wait(removalMaxMs, undefined, { ref: false })]);
    return { isSuccess: first.code === 0, message };
  }
}

/** How a container has ended that nobody wanted to end. */
export const endText = ({ memoryMib }: ServiceWork, code: number | undefined): string =>
  // Engines see it for themselves only now and then.
  code === signalBase + constants.signals.SIGKILL && memoryMib > 0
    ? `${exitText(code)}, most likely over its memory limit of ${memoryMib} MiB`
    : exitText(code);

function exitText(code: number | undefined): string {
  if (code === undefined) return 'somebody has removed its container';
  const signal = Object.entries(constants.signals).find(
    ([, number]) => number === code - signalBase,
  );
  return signal === undefined ? `exit code ${code}` : `exit code ${code}, killed by ${signal[0]}`;
}

/** Waits for those that have to come first. Rejects when one of them never gets so far. */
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
  throw new Error(`${service.name}, for which others wait: ${endText(service, exit.code)}`);
}
