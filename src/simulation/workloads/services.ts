import type { NodeId } from '../../common/types.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import { mixSeed, Random } from '../core/random.ts';
import { type ServicesData, ServicesDraft } from '../models/services-data.ts';
import { randomDeployment, randomUserOperation } from '../models/services-generators.ts';
import { SimulatedAgent } from './agent.ts';
import { SimulatedClient, type Write } from './client.ts';
import { SimulatedRuntime } from './service-driver.ts';

/**
 * Runs the simulation until `isDone` returns true or `endMs` is reached. Returns whether it is
 * done.
 */
type RunUntil = (endMs: number, isDone?: () => boolean) => Promise<boolean>;

const convergenceTimeoutMs = 300_000;
const meanChangeIntervalMs = 6000;

/** The services workload: one agent per server and a user who keeps changing the deployments. */
export class ServiceWorkload {
  readonly #env: Environment;
  readonly #runtime: SimulatedRuntime;
  readonly #agents: readonly SimulatedAgent[];
  readonly #userClient: SimulatedClient;
  readonly #random: Random;
  #nextChangeAtMs = 0;
  #isConverging = false;

  constructor(_index: number, servers: readonly SimulatedServer[], env: Environment) {
    this.#env = env;
    this.#random = new Random(mixSeed(env.options.seed, 80));
    this.#runtime = new SimulatedRuntime(env);
    this.#agents = servers.map(
      (_, index) => new SimulatedAgent(index, servers, env, this.#runtime),
    );
    this.#userClient = new SimulatedClient(400, servers, env, name => this.#nextChange(name));
  }

  start(): void {
    for (const agent of this.#agents) agent.start();
    this.#userClient.start();
  }

  powerLost(id: NodeId): void {
    this.#runtime.powerLost(id);
    this.#agents[Number(id.slice(1))]?.powerLost();
  }

  #nextChange(value: string): Write | undefined {
    const { now, checker, coverage, options } = this.#env;
    const { latest: draft } = checker.stateChecker;
    if (now() < this.#nextChangeAtMs) return undefined;
    this.#nextChangeAtMs = now() + 2 * meanChangeIntervalMs * this.#random.next();
    const context = { holder: 'people', value, ttlMs: options.workload.ttlMs, draft };
    const hasNoDeployments = draft.get<ServicesData>('services').deployments.size === 0;
    const generateOperation = hasNoDeployments ? randomDeployment : randomUserOperation;
    const operation = this.#isConverging
      ? this.#nextUncordon(draft)
      : generateOperation(this.#random, context);
    if (operation === undefined) return undefined;
    if (operation.op === 'services.remove') this.#runtime.volumes.allowEmptyVolumes(operation.name);
    if (operation.op === 'services.moveEmpty') {
      const { deployment = '' } = new ServicesDraft(draft).get(operation.instance) ?? {};
      this.#runtime.volumes.allowEmptyVolumes(deployment);
    }
    return {
      transaction: singleOperation(operation),
      done: ({ type }) => coverage.increment(`${operation.op} ${type}`),
    };
  }

  /**
   * Returns an operation that uncordons a node, if any is cordoned, so that services can converge.
   */
  #nextUncordon(draft: Parameters<typeof randomUserOperation>[1]['draft']) {
    const cordonedNode = [...new ServicesDraft(draft).nodes.values()].find(
      ({ isCordoned }) => isCordoned,
    );
    if (cordonedNode === undefined) return undefined;
    return { op: 'services.mark', node: cordonedNode.name, as: 'open', by: 'people' } as const;
  }

  /** Stops all faults and checks that the running instances converge to the desired state. */
  async converge(runUntil: RunUntil): Promise<void> {
    const { now, checker, coverage } = this.#env;
    this.#isConverging = true;
    this.#runtime.isFaulty = false;
    this.#userClient.stabilize();
    for (const agent of this.#agents) agent.stabilize();
    const findMismatch = (): string | undefined => {
      const { instances, deployments, view } = new ServicesDraft(checker.stateChecker.latest);
      const [move] = view.volumes.state.moves.values();
      if (move !== undefined) return `a move of ${move.deployment} is still ${move.phase}`;
      const desiredUnits = [...deployments.values()].flatMap(({ plan }) => plan.units);
      const desiredCount = desiredUnits.reduce((sum, { unit }) => sum + unit.replicas, 0);
      const healthyInstances = instances.filter(({ state }) => state === 'healthy');
      const idleInstances = instances.filter(
        ({ state }) => state === 'stopped' || state === 'pending',
      );
      const healthyIds = healthyInstances.map(({ id }) => id).sort();
      if (healthyInstances.length + idleInstances.length !== desiredCount)
        return `expected ${desiredCount} instances, healthy: ${healthyIds}`;
      const { running: runningIds } = this.#runtime;
      return healthyIds.join() === runningIds.join()
        ? undefined
        : `running: ${runningIds}, expected: ${healthyIds}`;
    };
    await runUntil(now() + convergenceTimeoutMs, () => findMismatch() === undefined);
    const mismatch = findMismatch();
    assertInvariant(mismatch === undefined, `liveness: services did not converge: ${mismatch}`);
    coverage.increment('services converged');
    this.#userClient.stop();
    for (const agent of this.#agents) agent.stop();
  }
}
