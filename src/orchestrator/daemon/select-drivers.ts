import type { ClusterClient } from '../../client/cluster-client.ts';
import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { NodeStatus } from '../../machines/services/node.ts';
import type { Discovery } from '../discovery/discovery.ts';
import type { ResourceOwner } from '../drivers/container/container-labels.ts';
import { DockerDriver } from '../drivers/container/docker-driver.ts';
import { KubernetesDriver } from '../drivers/kubernetes/kubernetes-driver.ts';
import { MockDriver } from '../drivers/mock-driver.ts';
import { ProcessDriver } from '../drivers/process/process-driver.ts';
import type { Driver } from '../spec/driver.ts';
import type { DriverProblem } from './control.ts';

type DriverName = NonNullable<Workloads['drivers']>[number];

const probeIntervalMs = 10_000;
const queryTimeoutMs = 5000;
const driverNoteMaxBytes = 100;

/**
 * Creates the drivers. The process and Docker drivers exist even when disabled, because instances
 * they started earlier may still be running.
 */
export function createDrivers(
  { drivers: enabledDrivers, allow }: Workloads,
  owner: ResourceOwner,
  deploymentExists: (deployment: string) => Promise<boolean>,
  discovery: Discovery,
): ReadonlyMap<DriverName, Driver> {
  const { folder, node } = owner;
  const drivers = new Map<DriverName, Driver>([
    [
      'process',
      new ProcessDriver({
        folder,
        node,
        get commands() {
          return allow.commands;
        },
      }),
    ],
    ['docker', new DockerDriver({ owner, allow, discovery })],
  ]);
  if (enabledDrivers?.includes('kubernetes') === true) {
    drivers.set(
      'kubernetes',
      new KubernetesDriver({ owner, allow, hasDeployment: deploymentExists }),
    );
  }
  if (enabledDrivers?.includes('mock') === true) drivers.set('mock', new MockDriver());
  return drivers;
}

/** Returns the configured drivers, or by default those that have entries on the allow list. */
export function getEnabledDrivers({ drivers, allow }: Workloads): readonly DriverName[] {
  if (drivers !== undefined) return drivers;
  const containerDrivers = allow.images.length === 0 ? [] : (['docker'] as const);
  // If nothing is allowed, enable the process driver so that its status explains what is missing.
  const enablesProcessDriver = allow.commands.length > 0 || containerDrivers.length === 0;
  return [...(enablesProcessDriver ? (['process'] as const) : []), ...containerDrivers];
}

/** Whether the allow list gives a driver something to run. */
export const hasWork = (driver: string, { commands, images }: Workloads['allow']): boolean =>
  driver === 'mock' || (driver === 'process' ? commands : images).length > 0;

export async function hasDeployment(client: ClusterClient, name: string): Promise<boolean> {
  const leaseReadOptions = { consistency: 'lease' } as const;
  const { answer } = await client.query('services.get', { name }, leaseReadOptions, queryTimeoutMs);
  return answer.found !== undefined;
}

/** Tracks which drivers are available, since a container engine may start after the server. */
export class DriverMonitor {
  readonly #allDrivers: ReadonlyMap<DriverName, Driver>;
  readonly #listEnabled: () => readonly DriverName[];
  readonly #problemByDriver = new Map<string, string | undefined>();
  readonly #noteByDriver = new Map<string, string>();
  readonly #probesInFlight = new Set<string>();
  readonly #timer: NodeJS.Timeout;

  constructor(drivers: ReadonlyMap<DriverName, Driver>, listEnabled: () => readonly DriverName[]) {
    this.#allDrivers = drivers;
    this.#listEnabled = listEnabled;
    this.#timer = setInterval(() => this.probeAll(), probeIntervalMs).unref();
    this.probeAll();
  }

  get #drivers(): (readonly [string, Driver])[] {
    const enabledDrivers = this.#listEnabled();
    return [...this.#allDrivers].filter(([name]) => enabledDrivers.includes(name));
  }

  get names(): string[] {
    return this.#drivers
      .map(([name]) => name)
      .filter(
        name => this.#problemByDriver.has(name) && this.#problemByDriver.get(name) === undefined,
      );
  }

  /** Each driver's version, or the reason it is unavailable. */
  get notes(): NodeStatus['driverNotes'] {
    return this.#drivers.flatMap(([driver]) => {
      const note = this.#noteByDriver.get(driver);
      return note === undefined ? [] : { driver, note };
    });
  }

  /** The enabled drivers that are unusable although the allow list gives them something to run. */
  listProblems(allow: Workloads['allow']): DriverProblem[] {
    return this.#drivers.flatMap(([driver]) => {
      const problem = this.#problemByDriver.get(driver);
      return problem !== undefined && hasWork(driver, allow) ? { driver, problem } : [];
    });
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Probes the drivers concurrently, so a slow one does not delay the others. */
  probeAll(): void {
    for (const [name, driver] of this.#drivers) {
      if (this.#probesInFlight.has(name)) continue;
      this.#probesInFlight.add(name);
      this.#probe(name, driver)
        .catch(() => undefined)
        .finally(() => this.#probesInFlight.delete(name));
    }
  }

  async #probe(name: string, driver: Driver): Promise<void> {
    const problem = await driver.checkAvailability();
    if (this.#problemByDriver.has(name) && this.#problemByDriver.get(name) === problem) return;
    this.#noteByDriver.set(
      name,
      truncateUtf8(problem ?? (await driver.version()), driverNoteMaxBytes),
    );
    this.#problemByDriver.set(name, problem);
    if (problem !== undefined) process.stderr.write(`driver ${name} is unavailable: ${problem}\n`);
  }
}
