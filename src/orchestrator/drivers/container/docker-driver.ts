import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Driver, Running, Start, Work } from '../../spec/driver.ts';
import { overwrite } from '../overwrite.ts';
import { ComposeDriver } from './compose-driver.ts';
import { engineSockets, findEngine } from './container-engine.ts';
import { type ContainerOptions, EngineDriver } from './engine-driver.ts';

type Way = { readonly name: string; readonly driver: Driver };

const byCommand = 'docker compose';

/**
 * Runs services as containers through an engine's socket, falling back to the `docker compose` CLI
 * if no socket responds.
 */
export class DockerDriver implements Driver {
  readonly #options: ContainerOptions;
  #way: Way | undefined;
  #hasStarted = false;

  constructor(options: ContainerOptions) {
    this.#options = options;
  }

  async problem(): Promise<string | undefined> {
    if (this.#options.allow.images.length === 0) return 'no image is allowed';
    const way = await this.#find();
    return typeof way === 'string' ? way : undefined;
  }

  async version(): Promise<string> {
    const way = await this.#find();
    return typeof way === 'string' ? way : way.driver.version();
  }

  /**
   * Rejects if a previously used engine is unreachable, since it may still be running containers.
   */
  async found(): Promise<readonly (Start & Running)[]> {
    if (!existsSync(this.#usedPath)) return [];
    const way = await this.#find();
    if (typeof way === 'string') throw new Error(way);
    const found = await way.driver.found();
    if (found.length === 0 && !this.#hasStarted) rmSync(this.#usedPath, { force: true });
    return found;
  }

  async start(work: Work, isUnwanted: AbortSignal): Promise<Running> {
    const way = this.#way ?? (await this.#find());
    if (typeof way === 'string') throw new Error(way);
    this.#hasStarted = true;
    overwrite(this.#usedPath, way.name);
    return way.driver.start(work, isUnwanted);
  }

  /**
   * Returns a backend, or the reason none is available. While containers may exist, only the
   * backend that started them is considered.
   */
  async #find(): Promise<Way | string> {
    const used = this.#usedWay;
    const sockets = used === undefined ? engineSockets(process.env) : [used];
    const engine = await findEngine(sockets);
    if (engine !== undefined)
      return this.#take(engine.socketPath, () => new EngineDriver(engine, this.#options));
    const silence = `no container engine responds at ${sockets.join(', ') || 'DOCKER_HOST'}`;
    if (used !== undefined && used !== byCommand) {
      return `${silence}, which may still run services; start it, or remove ${this.#usedPath}`;
    }
    const driver = new ComposeDriver(this.#options);
    const problem = await driver.problem();
    return problem === undefined ? this.#take(byCommand, () => driver) : `${silence}; ${problem}`;
  }

  #take(name: string, open: () => Driver): Way {
    if (this.#way?.name !== name) this.#way = { name, driver: open() };
    return this.#way;
  }

  get #usedPath(): string {
    return join(this.#options.home.folder, 'containers');
  }

  /** Undefined if no backend was recorded, or if a full disk left the marker file empty. */
  get #usedWay(): string | undefined {
    try {
      return readFileSync(this.#usedPath, 'utf8').trim() || undefined;
    } catch {
      return undefined;
    }
  }
}
