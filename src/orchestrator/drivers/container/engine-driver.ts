import type { Container, ContainerInfo } from 'dockerode';
import { lastLines, lastWrittenAtMs, outputOf } from '../../logs/log-files.ts';
import type { Driver, Running, Start, Work } from '../../spec/driver.ts';
import { type ServiceWork, unitWorkShape } from '../../spec/unit-spec.ts';
import { startOrder } from '../start-order.ts';
import { removeAll, removeNetworks, removeVolumes } from './cleanup.ts';
import { type ContainerEngine, engineMessage } from './container-engine.ts';
import {
  filterOf,
  type Home,
  homeLabels,
  readLabels,
  startKeyIn,
  startLabels,
} from './container-labels.ts';
import { type ContainerAllowance, requestFor, startContainer } from './container-start.ts';
import { ContainerUnit, untilReady } from './container-unit.ts';
import { ServiceContainer } from './service-container.ts';
import { UnitRoom } from './unit-resources.ts';

export type ContainerOptions = {
  readonly home: Home;
  readonly allow: ContainerAllowance;
  /** Checks whether the deployment exists. Rejects if the cluster cannot be queried. */
  readonly hasDeployment: (name: string) => Promise<boolean>;
};

type FollowedService = {
  readonly service: ServiceWork;
  readonly container: Container;
  readonly serviceCount: number;
  readonly copiedUntilMs: number;
};

const volumesEveryMs = 60 * 60 * 1000;
/** Cleanup is delayed because a removed deployment exists until its last exit report commits. */
const volumesAfterMs = 5000;

/** Runs services as containers through the API of a local engine. */
export class EngineDriver implements Driver {
  readonly #engine: ContainerEngine;
  readonly #options: ContainerOptions;

  constructor(engine: ContainerEngine, options: ContainerOptions) {
    this.#engine = engine;
    this.#options = options;
    setInterval(() => this.#removeVolumes(), volumesEveryMs).unref();
  }

  async problem(): Promise<string | undefined> {
    return this.#options.allow.images.length === 0 ? 'no image is allowed' : undefined;
  }

  async version(): Promise<string> {
    return this.#engine.version;
  }

  async found(): Promise<readonly (Start & Running)[]> {
    const labels = homeLabels(this.#options.home);
    const { api } = this.#engine;
    const starts = new Map<string, ContainerInfo[]>();
    for (const info of await api.listContainers({ all: true, ...filterOf(labels) })) {
      const key = startKeyIn(info.Labels);
      starts.set(key, [...(starts.get(key) ?? []), info]);
    }
    const found = await Promise.all([...starts.values()].map(infos => this.#adopt(infos)));
    await removeNetworks(this.#engine, labels, start => starts.has(start));
    this.#removeVolumes();
    return found.flat();
  }

  async start(work: Work, isUnwanted: AbortSignal): Promise<Running> {
    const { home, allow } = this.#options;
    const engine = this.#engine;
    const unit = unitWorkShape.parse(JSON.parse(work.content));
    const order = startOrder(unit.services);
    const room = new UnitRoom(home, work, unit);
    const start = { engine, home, allow, work, room, serviceCount: order.length, isUnwanted };
    // Check every service against the allow list before creating anything.
    for (const service of order) requestFor(service, start, engine);
    const started: ServiceContainer[] = [];
    try {
      await room.prepare(engine);
      for (const service of order) {
        await untilReady(service, started, isUnwanted);
        const container = await startContainer(service, start);
        const followed = { service, container, serviceCount: order.length, copiedUntilMs: 0 };
        started.push(await this.#follow(work, followed));
      }
      return this.#unitOf(work, started);
    } catch (error) {
      await removeAll(engine, startLabels(home, work));
      const said = started.length === 0 ? '' : lastLines(outputOf(home.folder, work.instance));
      throw new Error(`${engineMessage(error)}\n${said}`.trimEnd());
    }
  }

  /** Adopts a fully started unit. A partially started one is removed. */
  async #adopt(infos: readonly ContainerInfo[]): Promise<readonly ContainerUnit[]> {
    const { api } = this.#engine;
    const known = infos.flatMap(({ Id, Labels, State }) => {
      const labels = State === 'created' ? undefined : readLabels(Labels);
      return labels === undefined ? [] : [{ ...labels, container: api.getContainer(Id) }];
    });
    const [first] = known;
    if (first === undefined || known.length < first.serviceCount) {
      await Promise.all(infos.map(({ Id }) => api.getContainer(Id).remove({ force: true })));
      return [];
    }
    const { instance, epoch } = first;
    const places = startOrder(known.map(({ service }) => service));
    const copiedUntilMs = lastWrittenAtMs(outputOf(this.#options.home.folder, instance));
    const containers = await Promise.all(
      known.map(one => this.#follow(first, { ...one, copiedUntilMs })),
    );
    containers.sort((a, b) => places.indexOf(a.service) - places.indexOf(b.service));
    return [this.#unitOf({ instance, epoch }, containers)];
  }

  #follow(
    { instance }: Start,
    { serviceCount, ...followed }: FollowedService,
  ): Promise<ServiceContainer> {
    const output = outputOf(this.#options.home.folder, instance);
    const isAlone = serviceCount === 1;
    return ServiceContainer.follow({ ...followed, engine: this.#engine, output, isAlone });
  }

  #unitOf(start: Start, containers: readonly ServiceContainer[]): ContainerUnit {
    const { home } = this.#options;
    const output = outputOf(home.folder, start.instance);
    return new ContainerUnit(start, containers, output, async () => {
      await removeAll(this.#engine, startLabels(home, start));
      setTimeout(() => this.#removeVolumes(), volumesAfterMs).unref();
    });
  }

  #removeVolumes(): void {
    const { home, hasDeployment } = this.#options;
    // If the engine or the cluster is unavailable, the next periodic cleanup tries again.
    removeVolumes(this.#engine, homeLabels(home), hasDeployment).catch(() => undefined);
  }
}
