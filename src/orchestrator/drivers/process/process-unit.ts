import { setTimeout as wait } from 'node:timers/promises';
import { maintainLog, readLastLines } from '../../logs/log-files.ts';
import type {
  ExecSpec,
  ExitResult,
  RunId,
  RunningCommand,
  RunningInstance,
} from '../../spec/driver.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import type { ServiceProcess } from './service-process.ts';

const dependencyPollMs = 100;
/** A process writes to its log itself, so this is also the precision of the lines' times. */
const logIntervalMs = 250;
type StartService = (service: ServiceSpec) => Promise<ServiceProcess>;
/** Returns a command with the path of its program. Throws if the program is not allowed. */
export type ResolveCommand = (command: readonly string[]) => readonly string[];

/** The processes of one instance. When a long-running service exits, the others are stopped. */
export class ProcessUnit implements RunId, RunningInstance {
  readonly instance: string;
  readonly epoch: number;
  readonly addresses: RunningInstance['addresses'];
  readonly ended: Promise<ExitResult>;
  readonly #mainServices: readonly string[];
  readonly #logFile: string;
  readonly #resolveCommand: ResolveCommand;
  readonly #processes: ServiceProcess[] = [];
  #startupPromise: Promise<void> = Promise.resolve();
  #isStopping = false;
  readonly #logTimer = setInterval(() => maintainLog(this.#logFile), logIntervalMs);
  readonly #firstExit = Promise.withResolvers<ExitResult>();

  constructor(
    { instance, epoch }: RunId,
    fields: {
      readonly addresses: RunningInstance['addresses'];
      /** Names of the long-running services. The whole instance stops when any of them exits. */
      readonly mainServices: readonly string[];
      /** Path of the log file that all services share. */
      readonly logFile: string;
      readonly resolveCommand: ResolveCommand;
    },
  ) {
    this.instance = instance;
    this.epoch = epoch;
    this.addresses = fields.addresses;
    this.#mainServices = fields.mainServices;
    this.#logFile = fields.logFile;
    this.#resolveCommand = fields.resolveCommand;
    this.ended = this.#waitForExit(this.#firstExit.promise);
  }

  add(process: ServiceProcess): void {
    this.#processes.push(process);
    const { service } = process.record;
    process.ended
      .then(exitResult => {
        // A one-off init service is expected to exit successfully, so keep the instance running.
        if (exitResult.isSuccess && !this.#mainServices.includes(service)) return;
        const messagePrefix = this.#mainServices.length > 1 ? `${service}: ` : '';
        this.#firstExit.resolve({
          ...exitResult,
          message: `${messagePrefix}${exitResult.message}`,
        });
      })
      .catch((error: Error) => this.fail(error.message));
  }

  /** Starts the remaining services, each once its dependencies are ready. */
  startRest(services: readonly ServiceSpec[], start: StartService): void {
    this.#startupPromise = this.#startEach(services, start).catch((error: Error) =>
      this.fail(error.message),
    );
  }

  async #startEach(services: readonly ServiceSpec[], start: StartService): Promise<void> {
    for (const service of services) {
      while (!(await this.#areDependenciesReady(service))) await wait(dependencyPollMs);
      if (this.#isStopping) return;
      const process = await start(service);
      this.add(process);
      // The instance was asked to stop while this process was starting.
      if (this.#isStopping) process.kill();
    }
  }

  fail(message: string): void {
    this.#firstExit.resolve({ isSuccess: false, message });
  }

  stop(): void {
    this.#endProcesses(process => process.stop());
  }

  kill(): void {
    this.#endProcesses(process => process.kill());
  }

  release(): void {
    // This starts no further service. The next agent kills an instance that is only partly started.
    this.#isStopping = true;
    clearInterval(this.#logTimer);
    for (const process of this.#processes) process.release();
  }

  #endProcesses(endProcess: (process: ServiceProcess) => void): void {
    this.#isStopping = true;
    // Services that never started will not report an exit, so end the instance explicitly.
    if (!this.isFullyStarted)
      this.fail('the instance was stopped before all its services had started');
    for (const process of this.#processes) endProcess(process);
  }

  async check(): Promise<string | undefined> {
    if (!this.isFullyStarted) return undefined;
    const mainProcesses = this.#processes.filter(({ record }) =>
      this.#mainServices.includes(record.service),
    );
    const results = await Promise.all(mainProcesses.map(child => child.check()));
    const failedIndex = results.findIndex(result => result !== undefined && result !== '');
    if (failedIndex < 0) return results.includes(undefined) ? undefined : '';
    const messagePrefix =
      mainProcesses.length > 1 ? `${mainProcesses[failedIndex]?.record.service}: ` : '';
    return `${messagePrefix}${results[failedIndex]}`;
  }

  async exec({ service, command }: ExecSpec): Promise<RunningCommand> {
    const process = this.#processes.find(({ record }) => record.service === service);
    if (process === undefined) throw new Error(`${service} is not running`);
    // No container confines the command, so the allow list applies as it does to a service.
    return process.exec(this.#resolveCommand(command));
  }

  /** True once every long-running service has been started. */
  get isFullyStarted(): boolean {
    const startedServices = new Set(this.#processes.map(({ record }) => record.service));
    return this.#mainServices.every(service => startedServices.has(service));
  }

  async #areDependenciesReady({ after: dependencies }: ServiceSpec): Promise<boolean> {
    if (this.#isStopping) return true;
    for (const { service, is: condition } of dependencies) {
      const dependency = this.#processes.find(({ record }) => record.service === service);
      if (dependency === undefined) return false;
      if (condition === 'healthy' && (await dependency.check()) !== '') return false;
      // If the dependency fails, the whole instance is stopped, so this wait cannot hang.
      const dependencyExit =
        condition === 'completed' && (await Promise.race([dependency.ended, wait(0)]));
      if (dependencyExit === undefined || (dependencyExit !== false && !dependencyExit.isSuccess))
        return false;
    }
    return true;
  }

  async #waitForExit(firstExit: Promise<ExitResult>): Promise<ExitResult> {
    const { isSuccess, message } = await firstExit;
    // The services of an instance run together, so stop the others when one exits.
    if (!this.#isStopping) for (const process of this.#processes) process.stop();
    this.#isStopping = true;
    await this.#startupPromise;
    await Promise.all(this.#processes.map(({ ended }) => ended));
    clearInterval(this.#logTimer);
    maintainLog(this.#logFile);
    return { isSuccess, message: `${message}\n${readLastLines(this.#logFile)}`.trimEnd() };
  }
}
