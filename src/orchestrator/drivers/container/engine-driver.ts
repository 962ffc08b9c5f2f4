import type { Container, ContainerInfo } from 'dockerode';
import { getLastWriteMs, instanceLogPath, readLastLines } from '../../logs/log-files.ts';
import type { Driver, InstanceSpec, RunId, RunningInstance } from '../../spec/driver.ts';
import { assertAllowed } from '../../spec/requirements.ts';
import { type ServiceSpec, unitSpecSchema } from '../../spec/unit-spec.ts';
import { sortByDependencies } from '../start-order.ts';
import { removeAll, removeNetworks } from './cleanup.ts';
import { type ContainerEngine, getEngineMessage } from './container-engine.ts';
import {
  buildOwnerLabels,
  buildRunLabels,
  getRunKey,
  type ResourceOwner,
  readLabels,
  toLabelFilter,
} from './container-labels.ts';
import { buildCheckedRequest, type ContainerAllowList, startContainer } from './container-start.ts';
import { ContainerUnit, waitForDependencies } from './container-unit.ts';
import { applyImageSettings, ensureImage } from './images.ts';
import { removeInlineFiles } from './inline-files.ts';
import type { NetworkProvider } from './network-provider.ts';
import { ServiceContainer } from './service-container.ts';
import { UnitResources } from './unit-resources.ts';

export type ContainerOptions = {
  readonly owner: ResourceOwner;
  readonly allow: ContainerAllowList;
  /** Provides deployment-wide networks. Without it, each instance has its own. */
  readonly discovery?: NetworkProvider;
};

type MonitoredService = {
  readonly service: ServiceSpec;
  readonly container: Container;
  readonly serviceCount: number;
  readonly copiedUntilMs: number;
};

/** Runs services as containers through the API of a local engine. */
export class EngineDriver implements Driver {
  readonly #engine: ContainerEngine;
  readonly #options: ContainerOptions;

  constructor(engine: ContainerEngine, options: ContainerOptions) {
    this.#engine = engine;
    this.#options = options;
    options.discovery?.attach(engine);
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
    const labels = buildOwnerLabels(this.#options.owner);
    const { api } = this.#engine;
    const containersByRun = new Map<string, ContainerInfo[]>();
    for (const info of await api.listContainers({ all: true, ...toLabelFilter(labels) })) {
      const key = getRunKey(info.Labels);
      containersByRun.set(key, [...(containersByRun.get(key) ?? []), info]);
    }
    const adoptedUnits = await Promise.all(
      [...containersByRun.values()].map(containerInfos => this.#adopt(containerInfos)),
    );
    await removeNetworks(this.#engine, labels, run => containersByRun.has(run));
    return adoptedUnits.flat();
  }

  async start(spec: InstanceSpec, signal: AbortSignal): Promise<RunningInstance> {
    const { owner, allow, discovery } = this.#options;
    const engine = this.#engine;
    const unit = unitSpecSchema.parse(JSON.parse(spec.content));
    assertAllowed({ driver: 'docker', spec: unit }, allow);
    const resources = new UnitResources(owner, spec, unit, {
      discovery,
      isPodman: engine.isPodman,
    });
    const context = {
      engine,
      owner,
      allow,
      spec,
      resources,
      serviceCount: unit.services.length,
      signal,
    };
    // Check every service against the allow list before creating anything.
    for (const service of unit.services) buildCheckedRequest(service, context, engine);
    const orderedServices = await Promise.all(
      sortByDependencies(unit.services).map(async service =>
        applyImageSettings(
          service,
          await ensureImage(service, { engine, allow, signal, imageIds: spec.imageIds }),
          engine,
        ),
      ),
    );
    const startedContainers: ServiceContainer[] = [];
    try {
      await resources.prepare(engine);
      for (const service of orderedServices) {
        await waitForDependencies(service, startedContainers, signal);
        const container = await startContainer(service, context);
        const monitoredService = {
          service,
          container,
          serviceCount: orderedServices.length,
          copiedUntilMs: 0,
        };
        startedContainers.push(await this.#monitor(spec, monitoredService));
      }
      if (unit.sharesNetworks === true) await discovery?.announce();
      return this.#createUnit(spec, startedContainers);
    } catch (error) {
      await removeAll(engine, buildRunLabels(owner, spec));
      removeInlineFiles(owner.folder, spec);
      const logTail =
        startedContainers.length === 0
          ? ''
          : readLastLines(instanceLogPath(owner.folder, spec.instance));
      throw new Error(`${getEngineMessage(error)}\n${logTail}`.trimEnd());
    }
  }

  /** Takes over a previous agent's containers, or removes them if only some were started. */
  async #adopt(containerInfos: readonly ContainerInfo[]): Promise<readonly ContainerUnit[]> {
    const { api } = this.#engine;
    const labelledContainers = containerInfos.flatMap(({ Id, Labels, State }) => {
      const labels = State === 'created' ? undefined : readLabels(Labels);
      return labels === undefined ? [] : [{ ...labels, container: api.getContainer(Id) }];
    });
    const [firstContainer] = labelledContainers;
    if (firstContainer === undefined || labelledContainers.length < firstContainer.serviceCount) {
      await Promise.all(
        containerInfos.map(({ Id }) => api.getContainer(Id).remove({ force: true })),
      );
      return [];
    }
    const { instance, epoch } = firstContainer;
    const orderedServices = sortByDependencies(labelledContainers.map(({ service }) => service));
    const copiedUntilMs = getLastWriteMs(instanceLogPath(this.#options.owner.folder, instance));
    const containers = await Promise.all(
      labelledContainers.map(entry => this.#monitor(firstContainer, { ...entry, copiedUntilMs })),
    );
    containers.sort(
      (a, b) => orderedServices.indexOf(a.service) - orderedServices.indexOf(b.service),
    );
    return [this.#createUnit({ instance, epoch }, containers)];
  }

  #monitor(
    { instance }: RunId,
    { serviceCount, ...monitoredService }: MonitoredService,
  ): Promise<ServiceContainer> {
    const logFile = instanceLogPath(this.#options.owner.folder, instance);
    const isOnlyService = serviceCount === 1;
    return ServiceContainer.follow({
      ...monitoredService,
      engine: this.#engine,
      logFile,
      isOnlyService,
    });
  }

  #createUnit(run: RunId, containers: readonly ServiceContainer[]): ContainerUnit {
    const { owner } = this.#options;
    const logFile = instanceLogPath(owner.folder, run.instance);
    return new ContainerUnit(run, containers, logFile, async () => {
      removeInlineFiles(owner.folder, run);
      await removeAll(this.#engine, buildRunLabels(owner, run));
    });
  }
}
