import type { Container, ContainerInfo } from 'dockerode';
import { instanceLogPath, lastLines, lastWrittenAtMs } from '../../logs/log-files.ts';
import type { Driver, InstanceSpec, RunId, RunningInstance } from '../../spec/driver.ts';
import { type ServiceSpec, unitSpecSchema } from '../../spec/unit-spec.ts';
import { startOrder } from '../start-order.ts';
import { removeAll, removeNetworks, removeVolumes } from './cleanup.ts';
import { type ContainerEngine, engineMessage } from './container-engine.ts';
import {
  getRunKey,
  ownerLabels,
  type ResourceOwner,
  readLabels,
  runLabels,
  toLabelFilter,
} from './container-labels.ts';
import { buildCheckedRequest, type ContainerAllowList, startContainer } from './container-start.ts';
import { ContainerUnit, waitForDependencies } from './container-unit.ts';
import { ServiceContainer } from './service-container.ts';
import { UnitResources } from './unit-resources.ts';

export type ContainerOptions = {
  readonly home: ResourceOwner;
  readonly allow: ContainerAllowList;
  /** Checks whether the deployment exists. Rejects if the cluster cannot be queried. */
  readonly hasDeployment: (name: string) => Promise<boolean>;
};

type MonitoredService = {
  readonly service: ServiceSpec;
  readonly container: Container;
  readonly serviceCount: number;
  readonly copiedUntilMs: number;
};

const volumeCleanupIntervalMs = 60 * 60 * 1000;
/**
 * Delay before removing unused volumes. A deleted deployment stays in the cluster state until the
 * exit of its last instance is committed, and its volumes are kept until then.
 */
const volumeCleanupDelayMs = 5000;

/** Runs services as containers through the API of a local engine. */
export class EngineDriver implements Driver {
  readonly #engine: ContainerEngine;
  readonly #options: ContainerOptions;

  constructor(engine: ContainerEngine, options: ContainerOptions) {
    this.#engine = engine;
    this.#options = options;
    setInterval(() => this.#removeVolumes(), volumeCleanupIntervalMs).unref();
  }

  async checkAvailability(): Promise<string | undefined> {
    return this.#options.allow.images.length === 0
      ? 'no image is allowed: workloads.allow.images is empty'
      : undefined;
  }

  async version(): Promise<string> {
    return this.#engine.version;
  }

  async listRunning(): Promise<readonly (RunId & RunningInstance)[]> {
    const labels = ownerLabels(this.#options.home);
    const { api } = this.#engine;
    const runs = new Map<string, ContainerInfo[]>();
    for (const info of await api.listContainers({ all: true, ...toLabelFilter(labels) })) {
      const key = getRunKey(info.Labels);
      runs.set(key, [...(runs.get(key) ?? []), info]);
    }
    const adoptedUnits = await Promise.all([...runs.values()].map(infos => this.#adopt(infos)));
    await removeNetworks(this.#engine, labels, run => runs.has(run));
    this.#removeVolumes();
    return adoptedUnits.flat();
  }

  async start(spec: InstanceSpec, signal: AbortSignal): Promise<RunningInstance> {
    const { home: owner, allow } = this.#options;
    const engine = this.#engine;
    const unit = unitSpecSchema.parse(JSON.parse(spec.content));
    const order = startOrder(unit.services);
    const resources = new UnitResources(owner, spec, unit);
    const context = {
      engine,
      home: owner,
      allow,
      work: spec,
      room: resources,
      serviceCount: order.length,
      isUnwanted: signal,
    };
    // Check every service against the allow list before creating anything.
    for (const service of order) buildCheckedRequest(service, context, engine);
    const startedContainers: ServiceContainer[] = [];
    try {
      await resources.prepare(engine);
      for (const service of order) {
        await waitForDependencies(service, startedContainers, signal);
        const container = await startContainer(service, context);
        const monitored = { service, container, serviceCount: order.length, copiedUntilMs: 0 };
        startedContainers.push(await this.#monitor(spec, monitored));
      }
      return this.#createUnit(spec, startedContainers);
    } catch (error) {
      await removeAll(engine, runLabels(owner, spec));
      const logTail =
        startedContainers.length === 0
          ? ''
          : lastLines(instanceLogPath(owner.folder, spec.instance));
      throw new Error(`${engineMessage(error)}\n${logTail}`.trimEnd());
    }
  }

  /** Takes over a previous agent's containers, or removes them if only some were started. */
  async #adopt(infos: readonly ContainerInfo[]): Promise<readonly ContainerUnit[]> {
    const { api } = this.#engine;
    const labelledContainers = infos.flatMap(({ Id, Labels, State }) => {
      const labels = State === 'created' ? undefined : readLabels(Labels);
      return labels === undefined ? [] : [{ ...labels, container: api.getContainer(Id) }];
    });
    const [first] = labelledContainers;
    if (first === undefined || labelledContainers.length < first.serviceCount) {
      await Promise.all(infos.map(({ Id }) => api.getContainer(Id).remove({ force: true })));
      return [];
    }
    const { instance, epoch } = first;
    const order = startOrder(labelledContainers.map(({ service }) => service));
    const copiedUntilMs = lastWrittenAtMs(instanceLogPath(this.#options.home.folder, instance));
    const containers = await Promise.all(
      labelledContainers.map(entry => this.#monitor(first, { ...entry, copiedUntilMs })),
    );
    containers.sort((a, b) => order.indexOf(a.service) - order.indexOf(b.service));
    return [this.#createUnit({ instance, epoch }, containers)];
  }

  #monitor(
    { instance }: RunId,
    { serviceCount, ...monitored }: MonitoredService,
  ): Promise<ServiceContainer> {
    const logFile = instanceLogPath(this.#options.home.folder, instance);
    const isAlone = serviceCount === 1;
    return ServiceContainer.follow({
      ...monitored,
      engine: this.#engine,
      output: logFile,
      isAlone,
    });
  }

  #createUnit(run: RunId, containers: readonly ServiceContainer[]): ContainerUnit {
    const { home: owner } = this.#options;
    const logFile = instanceLogPath(owner.folder, run.instance);
    return new ContainerUnit(run, containers, logFile, async () => {
      await removeAll(this.#engine, runLabels(owner, run));
      setTimeout(() => this.#removeVolumes(), volumeCleanupDelayMs).unref();
    });
  }

  #removeVolumes(): void {
    const { home: owner, hasDeployment } = this.#options;
    // If the engine or the cluster is unavailable, the next periodic cleanup tries again.
    removeVolumes(this.#engine, ownerLabels(owner), hasDeployment).catch(() => undefined);
  }
}
