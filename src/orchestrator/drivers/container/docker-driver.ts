import { existsSync, rmSync } from 'node:fs';
import type { Driver, InstanceSpec, RunId, RunningInstance } from '../../spec/driver.ts';
import { overwriteInPlace } from '../overwrite.ts';
import { ComposeDriver } from './compose-driver.ts';
import {
  type ContainerEngine,
  describeDeniedSocket,
  findEngine,
  listEngineSockets,
} from './container-engine.ts';
import { type ContainerOptions, EngineDriver } from './engine-driver.ts';
import {
  composeBackendName,
  getBackendMarkerPath,
  readRecordedBackend,
} from './recorded-backend.ts';

type Backend = {
  readonly name: string;
  readonly driver: Driver;
  readonly engine?: ContainerEngine | undefined;
};

/**
 * Runs services as containers through an engine's socket, falling back to the `docker compose` CLI
 * if no socket responds.
 */
export class DockerDriver implements Driver {
  readonly #options: ContainerOptions;
  #backend: Backend | undefined;
  #search: Promise<Backend | string> | undefined;
  #hasStartedInstance = false;

  constructor(options: ContainerOptions) {
    this.#options = options;
  }

  async checkAvailability(): Promise<string | undefined> {
    if (this.#options.allow.images.length === 0)
      return 'no image is allowed: workloads.allow.images is empty';
    const backend = await this.#findBackend();
    return typeof backend === 'string' ? backend : undefined;
  }

  async version(): Promise<string> {
    const backend = await this.#findBackend();
    return typeof backend === 'string' ? backend : backend.driver.version();
  }

  /**
   * Lists the running instances. Rejects if a previously used container engine is unreachable,
   * since it may still be running containers.
   */
  async listRunning(): Promise<readonly (RunId & RunningInstance)[]> {
    if (!existsSync(this.#backendMarkerPath)) return [];
    const backend = await this.#findBackend();
    if (typeof backend === 'string') throw new Error(backend);
    const adoptedInstances = await backend.driver.listRunning();
    if (adoptedInstances.length === 0 && !this.#hasStartedInstance)
      rmSync(this.#backendMarkerPath, { force: true });
    return adoptedInstances;
  }

  async start(spec: InstanceSpec, signal: AbortSignal): Promise<RunningInstance> {
    const backend = this.#backend ?? (await this.#findBackend());
    if (typeof backend === 'string') throw new Error(backend);
    this.#hasStartedInstance = true;
    overwriteInPlace(this.#backendMarkerPath, backend.name);
    return backend.driver.start(spec, signal);
  }

  /** Returns the engine, or undefined if containers run through `docker compose`. */
  async getEngine(): Promise<ContainerEngine | undefined> {
    const backend = this.#backend ?? (await this.#findBackend());
    if (typeof backend === 'string') throw new Error(backend);
    return backend.engine;
  }

  /** Shares one search among concurrent callers, so that requests to a slow engine do not pile up. */
  #findBackend(): Promise<Backend | string> {
    this.#search ??= this.#searchBackend().finally(() => {
      this.#search = undefined;
    });
    return this.#search;
  }

  /**
   * Returns a backend, or the reason none is available. While containers may exist, only the
   * backend that started them is considered.
   */
  async #searchBackend(): Promise<Backend | string> {
    const recordedBackend = readRecordedBackend(this.#options.owner.folder);
    const sockets =
      recordedBackend === undefined ? listEngineSockets(process.env) : [recordedBackend];
    const engine = await findEngine(sockets);
    if (engine !== undefined)
      return this.#useBackend(
        engine.socketPath,
        () => new EngineDriver(engine, this.#options),
        engine,
      );
    const denial = describeDeniedSocket(sockets);
    const message = `no container engine responds at ${sockets.join(', ') || 'DOCKER_HOST'}`;
    if (recordedBackend !== undefined && recordedBackend !== composeBackendName) {
      return (
        denial ??
        `${message}, which may still run services; start it, or remove ${this.#backendMarkerPath}`
      );
    }
    const driver = new ComposeDriver(this.#options);
    const problem = await driver.checkAvailability();
    return problem === undefined
      ? this.#useBackend(composeBackendName, () => driver)
      : (denial ?? `${message}; ${problem}`);
  }

  #useBackend(name: string, createDriver: () => Driver, engine?: ContainerEngine): Backend {
    if (this.#backend?.name !== name) this.#backend = { name, driver: createDriver(), engine };
    return this.#backend;
  }

  get #backendMarkerPath(): string {
    return getBackendMarkerPath(this.#options.owner.folder);
  }
}
