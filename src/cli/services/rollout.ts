import { hasCompleted } from '../../common/service-states.ts';
import type { DeploymentDetails } from './service-types.ts';
import { describeUpdate } from './update-lines.ts';

type Service = DeploymentDetails['services'][number];
type Instance = Service['instances'][number];
type Update = NonNullable<DeploymentDetails['update']>;

export type RolloutState = Pick<DeploymentDetails, 'services' | 'update'>;

/** An instance that made a rollout fail. `message` has the cause, and then its last output. */
export type Culprit = NonNullable<Update['failure']>;

export type Outcome =
  | { readonly type: 'waiting' | 'verifying' }
  | { readonly type: 'succeeded'; readonly tolerated: Culprit | undefined }
  | { readonly type: 'failed'; readonly summary: string; readonly culprit: Culprit | undefined };

/** An instance may crash while it waits for another service, so one exit is not yet a failure. */
const exitsMax = 3;
/** How long the instances that no update monitors must stay healthy. */
export const stableMs = 5000;

const failedStates: readonly Update['state'][] = ['paused', 'rolled_back', 'rollback_paused'];

/** Judges the successive states of a deployment after a deploy, restart or rollback. */
export class Rollout {
  readonly #isRollback: boolean;
  /** The restarts of each instance when it was first seen. Earlier ones do not count. */
  readonly #initialRestarts = new Map<string, number>();
  /** When each run of an instance was first seen healthy, if it has stayed so. */
  #healthySinceMs = new Map<string, number>();
  /** The version of each service when it was first seen. */
  #versions: ReadonlyMap<string, number> | undefined;
  #isSuperseded = false;

  constructor({ isRollback }: { readonly isRollback: boolean }) {
    this.#isRollback = isRollback;
  }

  judge(state: RolloutState, nowMs: number): Outcome {
    const superseded = this.#findSuperseded(state);
    const wasSuperseded = this.#isSuperseded;
    this.#isSuperseded = superseded !== undefined;
    if (superseded === undefined) return this.#judgeProgress(state, nowMs);
    // The services and the update are read separately, so an automatic rollback may look like this once.
    if (!wasSuperseded) return { type: 'waiting' };
    const summary = `another deploy, restart or rollback has replaced this version of ${superseded}`;
    return { type: 'failed', summary, culprit: undefined };
  }

  #judgeProgress(state: RolloutState, nowMs: number): Outcome {
    const { services, update } = state;
    for (const { id, restarts } of services.flatMap(({ instances }) => instances))
      if (!this.#initialRestarts.has(id)) this.#initialRestarts.set(id, restarts);
    const isStable = this.#trackStability(state, nowMs);
    const summary = update ? this.#describeFailure(update) : undefined;
    const culprit = update?.failure ?? undefined;
    if (summary !== undefined) return { type: 'failed', summary, culprit };
    const isUpdating = update?.state === 'updating' || update?.state === 'rolling_back';
    // The update's policy decides what a failure means for the services that it replaces.
    const judged = services.filter(({ name }) => {
      const progress = update?.services.find(service => service.name === name);
      return progress === undefined || (!isUpdating && progress.failed === 0);
    });
    const failure =
      update?.state === 'rolling_back' ? undefined : this.#findFailure(judged, services);
    if (failure !== undefined) return failure;
    if (isUpdating || !judged.every(isReady)) return { type: 'waiting' };
    if (!isStable) return { type: 'verifying' };
    return { type: 'succeeded', tolerated: this.#isRollback ? undefined : culprit };
  }

  /** Returns whether every healthy instance that no update monitors has been so for `stableMs`. */
  #trackStability({ services, update }: RolloutState, nowMs: number): boolean {
    const runs = services
      .filter(({ name }) => !update?.services.some(service => service.name === name))
      .flatMap(({ instances }) => instances)
      .flatMap(({ id, restarts, state }) => (state === 'healthy' ? `${id} ${restarts}` : []));
    this.#healthySinceMs = new Map(runs.map(run => [run, this.#healthySinceMs.get(run) ?? nowMs]));
    return [...this.#healthySinceMs.values()].every(sinceMs => nowMs - sinceMs >= stableMs);
  }

  /** Returns a service that another request has changed or removed since the first state. */
  #findSuperseded({ services, update }: RolloutState): string | undefined {
    this.#versions ??= new Map(services.map(({ name, version }) => [name, version]));
    if (update?.kind === 'rollback' && update.failure !== null) return undefined;
    return [...this.#versions].find(
      ([name, version]) =>
        !services.some(entry => entry.name === name && entry.version === version),
    )?.[0];
  }

  #describeFailure(update: Update): string | undefined {
    const { state, services } = update;
    if (state === 'rolled_back' && this.#isRollback) return undefined;
    const broken = services.find(({ failed, replicas }) => failed > 0 && failed >= replicas);
    if (state === 'completed' && broken) return `every new instance of ${broken.name} failed`;
    return failedStates.includes(state) ? `the ${describeUpdate(update)}` : undefined;
  }

  #findFailure(judged: readonly Service[], all: readonly Service[]): Outcome | undefined {
    for (const service of judged) {
      const isOtherStarting = all.some(
        other => other !== service && other.instances.some(entry => this.#isFirstStart(entry)),
      );
      for (const instance of service.instances) {
        const problem = this.#describeProblem(instance, isOtherStarting);
        if (problem === undefined) continue;
        const { id, node, message } = instance;
        const culprit = { service: service.name, instance: id, node, message };
        return { type: 'failed', summary: `${service.name} ${problem}`, culprit };
      }
    }
    return undefined;
  }

  #describeProblem(instance: Instance, isOtherStarting: boolean): string | undefined {
    const { state, outdated } = instance;
    if (outdated) return undefined;
    if (state === 'overdue') return 'did not become healthy in time';
    if (state === 'stopped' && !hasCompleted(instance)) return 'has stopped';
    const isCrashing = state === 'failed' && this.#countRestarts(instance) + 1 >= exitsMax;
    return isCrashing && !isOtherStarting ? 'keeps failing' : undefined;
  }

  #isFirstStart(instance: Instance): boolean {
    return ['starting', 'running'].includes(instance.state) && this.#countRestarts(instance) === 0;
  }

  #countRestarts({ id, restarts }: Instance): number {
    return restarts - (this.#initialRestarts.get(id) ?? restarts);
  }
}

export const countReady = ({ instances }: Service): number =>
  instances.filter(entry => !entry.outdated && (entry.state === 'healthy' || hasCompleted(entry)))
    .length;

export const isReady = (service: Service): boolean => countReady(service) >= service.replicas;
