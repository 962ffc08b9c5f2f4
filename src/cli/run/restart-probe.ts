import type { ClusterClient } from '../../client/cluster-client.ts';
import { createClusterClient } from '../../client/create-client.ts';
import { hasCompleted } from '../../common/service-states.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import { loadConfiguration } from '../../config/load-configuration.ts';
import { countRecentFailures } from '../../machines/services/failures.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { unitKey } from '../../machines/services/scheduling/placement.ts';
import { moveFencedInstances } from '../../orchestrator/daemon/move-fenced-instances.ts';
import { getEnabledDrivers, hasWork } from '../../orchestrator/daemon/select-drivers.ts';

/*
 * Tells a rolling restart when to go on. scripts/deploy/host.js loads this file on a server's machine.
 * The other servers may run the previous release, so it uses only queries that it has.
 */

/** The number of healthy replicas, by `deployment/service`. */
type HealthyCounts = Readonly<Record<string, number>>;

const timeoutMs = 5000;
const readOptions = { consistency: 'lease' } as const;

export class RestartProbe {
  readonly #name: string;
  readonly #workloads: Workloads | undefined;
  readonly #client: ClusterClient;

  /** Connects with the certificate of the server `name`, which listens on `bindHost`. */
  constructor(configurationPath: string, name: string, bindHost: string) {
    const configuration = loadConfiguration(configurationPath, {});
    const localServer = { id: name, bind: { host: bindHost } };
    const identity = { kind: 'server', name } as const;
    this.#name = name;
    this.#workloads = configuration.workloads;
    this.#client = createClusterClient(
      { ...configuration, localServer },
      { connectsAtOnce: true, identity },
    );
  }

  /** Counts the replicas that are expected to come back. */
  async countHealthy(): Promise<HealthyCounts> {
    const isExpected = (instance: Instance): boolean =>
      countRecentFailures(instance, Date.now()) === 0;
    const units = [...Map.groupBy(await this.#listInstances(), unitKey)];
    return Object.fromEntries(units.map(([key, own]) => [key, countSettled(own, isExpected)]));
  }

  /** Moves the instances that would stop with the server, which by itself waits less long for them. */
  async vacate(waitMs: number): Promise<{ warnings: string[] }> {
    if (this.#workloads?.fence === 'keep') return { warnings: [] };
    const problem = await moveFencedInstances(this.#client, this.#name, waitMs);
    return { warnings: problem === undefined ? [] : [problem] };
  }

  /** Lists what is not back yet, and the drivers that the server cannot use. */
  async check(before: HealthyCounts): Promise<{ pending: string[]; warnings: string[] }> {
    const { isReady, warnings } = await this.#checkAgent();
    const units = [...Map.groupBy(await this.#listInstances(), unitKey)];
    const services = units.flatMap(([key, own]) => {
      // The service may have been scaled down meanwhile.
      const expected = Math.min(before[key] ?? 0, new Set(own.map(({ replica }) => replica)).size);
      const healthy = countSettled(own, () => true);
      return healthy < expected ? `${key} has ${healthy} of ${expected} replicas healthy` : [];
    });
    const agent = isReady ? [] : [`the agent of ${this.#name} is not ready`];
    return { pending: [...agent, ...services], warnings };
  }

  close(): void {
    this.#client.close();
  }

  async #listInstances(): Promise<readonly Instance[]> {
    const all = { node: undefined };
    return (await this.#client.query('services.instances', all, readOptions, timeoutMs)).answer
      .instances;
  }

  async #checkAgent(): Promise<{ readonly isReady: boolean; readonly warnings: string[] }> {
    const workloads = this.#workloads;
    if (workloads === undefined) return { isReady: true, warnings: [] };
    const { facts, conditions = [] } = await this.#client.describe(this.#name, timeoutMs);
    const { answer } = await this.#client.query('services.nodes', {}, readOptions, timeoutMs);
    const { incarnation, standing } = answer.nodes.find(({ name }) => name === this.#name) ?? {};
    const warnings = conditions
      .filter(({ code }) => code === 'driverUnusable')
      .map(({ cause, remedy }) => `${cause}. ${remedy}`);
    const missingDrivers = getEnabledDrivers(workloads).filter(
      driver => hasWork(driver, workloads.allow) && standing?.drivers.includes(driver) !== true,
    );
    const hasReported = standing !== undefined && incarnation === facts[0]?.fact.incarnation;
    return { isReady: hasReported && missingDrivers.length <= warnings.length, warnings };
  }
}

/** Counts the instances that are healthy or have completed, and that nothing is replacing. */
function countSettled(instances: readonly Instance[], counts: (instance: Instance) => boolean) {
  const replacedIds = new Set(instances.map(({ replaces }) => replaces));
  return instances
    .filter(({ id, replaces }) => replaces === undefined && !replacedIds.has(id))
    .filter(
      instance => (instance.state === 'healthy' || hasCompleted(instance)) && counts(instance),
    ).length;
}
