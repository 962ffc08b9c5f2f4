import { setTimeout as wait } from 'node:timers/promises';
import { lastLines, rotate } from '../../logs/log-files.ts';
import type { End, Running, Start } from '../../spec/driver.ts';
import type { ServiceWork } from '../../spec/unit-spec.ts';
import type { ServiceProcess } from './service-process.ts';

const pollMs = 100;
const rotateEveryMs = 250;
type StartService = (service: ServiceWork) => Promise<ServiceProcess>;

/** The processes of one instance. When a long-running service exits, the others are stopped. */
export class ProcessUnit implements Start, Running {
  readonly instance: string;
  readonly epoch: number;
  readonly addresses: Running['addresses'];
  readonly ended: Promise<End>;
  readonly #lasting: readonly string[];
  readonly #output: string;
  readonly #processes: ServiceProcess[] = [];
  #starting: Promise<void> = Promise.resolve();
  #isUnwanted = false;
  #isOver: (end: End) => void = () => undefined;

  constructor(
    { instance, epoch }: Start,
    fields: {
      readonly addresses: Running['addresses'];
      /** The long-running services. The unit ends when any of them exits. */
      readonly lasting: readonly string[];
      /** Path of the log file that all services share. */
      readonly output: string;
    },
  ) {
    this.instance = instance;
    this.epoch = epoch;
    this.addresses = fields.addresses;
    this.#lasting = fields.lasting;
    this.#output = fields.output;
    const over = new Promise<End>(resolve => {
      this.#isOver = resolve;
    });
    this.ended = this.#untilEnded(over);
  }

  add(process: ServiceProcess): void {
    this.#processes.push(process);
    const { service } = process.record;
    process.ended
      .then(end => {
        // An init service is expected to exit successfully; that does not end the unit.
        if (end.isSuccess && !this.#lasting.includes(service)) return;
        const name = this.#lasting.length > 1 ? `${service}: ` : '';
        this.#isOver({ ...end, message: `${name}${end.message}` });
      })
      .catch((error: Error) => this.fail(error.message));
  }

  /** Starts the remaining services, each once its dependencies are ready. */
  startRest(services: readonly ServiceWork[], start: StartService): void {
    this.#starting = this.#startEach(services, start).catch((error: Error) =>
      this.fail(error.message),
    );
  }

  async #startEach(services: readonly ServiceWork[], start: StartService): Promise<void> {
    for (const service of services) {
      while (!(await this.#isReadyFor(service))) await wait(pollMs);
      if (this.#isUnwanted) return;
      const process = await start(service);
      this.add(process);
      // The unit was stopped while this process was starting.
      if (this.#isUnwanted) process.kill();
    }
  }

  fail(message: string): void {
    this.#isOver({ isSuccess: false, message });
  }

  stop(): void {
    this.#end(process => process.stop());
  }

  kill(): void {
    this.#end(process => process.kill());
  }

  #end(end: (process: ServiceProcess) => void): void {
    this.#isUnwanted = true;
    // Services that never started will not report an exit, so end the unit explicitly.
    if (!this.isWhole) this.fail('the instance was stopped before all its services had started');
    for (const process of this.#processes) end(process);
  }

  async check(): Promise<string | undefined> {
    if (!this.isWhole) return undefined;
    const lasting = this.#processes.filter(({ record }) => this.#lasting.includes(record.service));
    const verdicts = await Promise.all(lasting.map(one => one.check()));
    const bad = verdicts.findIndex(verdict => verdict !== undefined && verdict !== '');
    if (bad < 0) return verdicts.includes(undefined) ? undefined : '';
    const name = lasting.length > 1 ? `${lasting[bad]?.record.service}: ` : '';
    return `${name}${verdicts[bad]}`;
  }

  /** True once every long-running service has been started. */
  get isWhole(): boolean {
    const started = new Set(this.#processes.map(({ record }) => record.service));
    return this.#lasting.every(service => started.has(service));
  }

  async #isReadyFor({ after }: ServiceWork): Promise<boolean> {
    if (this.#isUnwanted) return true;
    for (const { service, is } of after) {
      const other = this.#processes.find(({ record }) => record.service === service);
      if (other === undefined) return false;
      if (is === 'healthy' && (await other.check()) !== '') return false;
      // A failed dependency ends the unit, which also ends this wait.
      const end = is === 'completed' && (await Promise.race([other.ended, wait(0)]));
      if (end === undefined || (end !== false && !end.isSuccess)) return false;
    }
    return true;
  }

  async #untilEnded(over: Promise<End>): Promise<End> {
    const rotating = setInterval(() => rotate(this.#output), rotateEveryMs);
    const { isSuccess, message } = await over;
    // When one service exits, the rest of the unit stops too.
    if (!this.#isUnwanted) for (const process of this.#processes) process.stop();
    this.#isUnwanted = true;
    await this.#starting;
    await Promise.all(this.#processes.map(({ ended }) => ended));
    clearInterval(rotating);
    return { isSuccess, message: `${message}\n${lastLines(this.#output)}`.trimEnd() };
  }
}
