import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, closeSync, constants, existsSync, mkdirSync, openSync } from 'node:fs';
import { release, type } from 'node:os';
import { delimiter, join, relative } from 'node:path';
import { parseAddress } from '../../../common/addresses.ts';
import { discard } from '../../logs/discard.ts';
import { outputOf } from '../../logs/log-files.ts';
import { namedCommand } from '../../spec/allow-list.ts';
import type { Driver, Running, Start, Work } from '../../spec/driver.ts';
import { type ServiceWork, unitWorkShape } from '../../spec/unit-spec.ts';
import { environmentFor } from '../service-environment.ts';
import { isPreparation, startOrder } from '../start-order.ts';
import {
  hasGroup,
  homeOf,
  type ProcessRecord,
  recordsIn,
  removeRecord,
  startOf,
  straysOf,
  writeRecord,
} from './process-record.ts';
import { bootId, sendSignal } from './process-table.ts';
import { ProcessUnit } from './process-unit.ts';
import { host, ServicePorts } from './service-ports.ts';
import { type Exit, ServiceProcess } from './service-process.ts';

export type ProcessDriverOptions = {
  /** The parent of the per-instance directories. */
  readonly folder: string;
  readonly node: string;
  /** Allowed programs, given as paths or as names to look up on the PATH. */
  readonly commands: readonly string[];
};

/** Runs services as local processes, each in its own process group. */
export class ProcessDriver implements Driver {
  readonly #options: ProcessDriverOptions;
  readonly #ports = new ServicePorts();

  constructor(options: ProcessDriverOptions) {
    this.#options = options;
  }

  async problem(): Promise<string | undefined> {
    if (!existsSync('/proc/self/stat')) return 'the process driver requires the /proc file system';
    return this.#options.commands.length === 0 ? 'no command is allowed' : undefined;
  }

  async version(): Promise<string> {
    return `${type()} ${release()}`;
  }

  async found(): Promise<readonly (Start & Running)[]> {
    const { folder } = this.#options;
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    // A service's child processes may outlive it, so check for those too.
    const records = recordsIn(folder);
    const running = records.filter(one => hasGroup(one) || straysOf(one, folder).length > 0);
    // Remove the records of exited services, because their PIDs will be reused.
    for (const record of records) if (!running.includes(record)) removeRecord(folder, record);
    const instances = new Set(running.map(({ instance }) => instance));
    return Array.from(instances, one => {
      const own = running.filter(({ instance }) => instance === one);
      const unit = adopt(own, folder);
      this.#ports.keep(unit.addresses.map(portOf), unit.ended);
      return unit;
    });
  }

  async start(work: Work): Promise<Running> {
    const { services } = unitWorkShape.parse(JSON.parse(work.content));
    const { folder } = this.#options;
    const order = startOrder(services.map(service => this.#allowed(service)));
    const home = homeOf(folder, work.instance);
    // Each run starts with an empty home directory.
    if (existsSync(home)) discard(home, folder);
    mkdirSync(home, { recursive: true, mode: 0o700 });
    const places = await this.#placesFor(services);
    const lasting = services.flatMap(({ name }) => (isPreparation(services, name) ? [] : name));
    const starting = this.#startUnit(order, { work, home, places, lasting });
    const ended = starting.then(running => running.ended);
    this.#ports.keep([...places.values()].flat().map(portOf), ended);
    return starting;
  }

  /** Assigns a free local address to each port of each service. */
  async #placesFor(services: readonly ServiceWork[]): Promise<PlannedUnit['places']> {
    const wanted = services.flatMap(({ name: service, ports }) =>
      ports.map(port => ({ service, port })),
    );
    const free = await this.#ports.take(wanted.length);
    const places = wanted.map((one, place) => ({ ...one, address: `${host}:${free[place]}` }));
    return new Map(
      services.map(({ name }) => [name, places.filter(({ service }) => service === name)]),
    );
  }

  async #startUnit(
    [first, ...others]: readonly ServiceWork[],
    unit: PlannedUnit,
  ): Promise<ProcessUnit> {
    if (first === undefined) throw new Error('the unit has no services');
    const { work, places, lasting } = unit;
    const start = (service: ServiceWork) => this.#startService(service, unit);
    const process = await start(first);
    const running = new ProcessUnit(work, {
      addresses: [...places.values()].flat(),
      lasting,
      output: outputOf(this.#options.folder, work.instance),
    });
    running.add(process);
    running.startRest(others, start);
    return running;
  }

  /** Returns the service with its programs resolved to paths. Throws if one is not allowed. */
  #allowed(service: ServiceWork): ServiceWork {
    const { command, health } = service;
    return {
      ...service,
      command: this.#found(command),
      health: health && { ...health, command: this.#found(health.command) },
    };
  }

  #found([name = '', ...args]: readonly string[]): string[] {
    const program = this.#programOf(name);
    if (program === undefined) throw new Error(`the command ${name} is not allowed on this server`);
    return [program, ...args];
  }

  /**
   * Resolves a program using the allow list and the agent's PATH. Undefined if it is not allowed.
   */
  #programOf(name: string): string | undefined {
    const allowed = this.#options.commands.find(one => namedCommand(name, one));
    return allowed === undefined || allowed.includes('/') ? allowed : onPath(allowed);
  }

  async #startService(service: ServiceWork, unit: PlannedUnit): Promise<ServiceProcess> {
    const { folder } = this.#options;
    const { instance } = unit.work;
    const [program = '', ...args] = service.command;
    const cwd = folderIn(unit.home, service.workingFolder);
    const environment = this.#environmentOf(service, unit);
    const output = openSync(outputOf(folder, instance), 'a', 0o600);
    let child: ChildProcess | undefined;
    try {
      // Write the record before spawning. If the agent dies before it records the PID, the next
      // agent can still find the process by its environment.
      writeRecord(folder, recordOf(service, unit, { environment, pid: 0 }));
      child = spawn(program, args, {
        ...{ cwd, detached: true, env: environment },
        // Use a file rather than a pipe, because the service may outlive the agent.
        stdio: ['ignore', output, output],
      });
      const failed = once(child, 'error').then(([error]) => Promise.reject(error));
      const exited = once(child, 'exit') as Promise<Exit>;
      failed.catch(() => undefined);
      exited.catch(() => undefined);
      const record = recordOf(service, unit, { environment, pid: child.pid ?? 0 });
      if (child.pid !== undefined) writeRecord(folder, record);
      await Promise.race([once(child, 'spawn'), failed]);
      child.unref();
      return new ServiceProcess(record, folder, exited);
    } catch (error) {
      // Kill the process: without a record, no later agent could find and stop it.
      if (child?.pid !== undefined) sendSignal(-child.pid, 'SIGKILL');
      removeRecord(folder, { instance, service: service.name });
      throw error;
    } finally {
      closeSync(output);
    }
  }

  #environmentOf(service: ServiceWork, { work, home, places }: PlannedUnit): NodeJS.ProcessEnv {
    const ports = (places.get(service.name) ?? []).map(portOf);
    return {
      // The service inherits only LANG and PATH from the agent.
      LANG: process.env['LANG'],
      ...addressesFor(places),
      ...environmentFor(work, service, { node: this.#options.node, ports }),
      PATH: process.env['PATH'],
      HOME: home,
    };
  }
}

type PlannedUnit = {
  readonly work: Work;
  readonly home: string;
  /** Assigned addresses by service name. */
  readonly places: ReadonlyMap<string, Running['addresses']>;
  readonly lasting: string[];
};

const portOf = ({ address }: Running['addresses'][number]): number => parseAddress(address).port;

/** Builds service discovery variables: `ADDRESS_DB` is the address of the first port of `db`. */
const addressesFor = (places: PlannedUnit['places']): Readonly<Record<string, string>> =>
  Object.fromEntries(
    [...places].flatMap(([name, [first]]) =>
      first === undefined
        ? []
        : [[`ADDRESS_${name.toUpperCase().replaceAll(/\W/g, '_')}`, first.address]],
    ),
  );

/** Creates the working directory, which must be inside the instance's home directory. */
function folderIn(home: string, named = '.'): string {
  const folder = join(home, named);
  if (relative(home, folder).startsWith('..'))
    throw new Error(`the working directory ${named} is outside the instance's directory`);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return folder;
}

/** Rebuilds a unit from the process records of a previous agent. */
function adopt(records: readonly ProcessRecord[], folder: string): ProcessUnit {
  const [{ instance = '', epoch = 0, lasting = [] } = {}] = records;
  const addresses = records.flatMap(record => record.addresses);
  const output = outputOf(folder, instance);
  const unit = new ProcessUnit({ instance, epoch }, { addresses, lasting, output });
  for (const record of records) unit.add(new ServiceProcess(record, folder));
  // A partial start cannot be resumed, because the records describe only started services.
  if (!unit.isWhole) unit.kill();
  return unit;
}

/** Looks a program up on the agent's PATH, which a service cannot override. */
function onPath(name: string): string {
  for (const folder of (process.env['PATH'] ?? '').split(delimiter)) {
    const path = join(folder, name);
    try {
      accessSync(path, constants.X_OK);
      return path;
    } catch {
      // Try the next directory.
    }
  }
  throw new Error(`the command ${name} was not found on this server's PATH`);
}

const recordOf = (
  { name: service, stopGraceMs, stopSignal, memoryMib, health }: ServiceWork,
  { work: { instance, epoch }, places, lasting }: PlannedUnit,
  { pid, environment }: Pick<ProcessRecord, 'pid' | 'environment'>,
): ProcessRecord => ({
  ...{ instance, epoch, service, lasting, pid, startedAt: startOf(pid) ?? '', boot: bootId() },
  ...{ stopGraceMs, stopSignal, memoryMib, health, environment },
  addresses: [...(places.get(service) ?? [])],
});
