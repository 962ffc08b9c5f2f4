import type { NodeId } from '../../common/types.ts';
import { only } from '../../machines/runtime/transaction.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { demand } from '../core/failure.ts';
import { mix, Random } from '../core/random.ts';
import { type ServicesData, ServicesNow } from '../models/services-data.ts';
import { anyDeployment, anyWish } from '../models/services-generators.ts';
import { SimulatedAgent } from './agent.ts';
import { SimulatedClient, type Write } from './client.ts';
import { FleetYard } from './service-driver.ts';

/**
 * Runs the simulation until `isDone` returns true or `endMs` is reached. Returns whether it is
 * done.
 */
type RunUntil = (endMs: number, isDone?: () => boolean) => Promise<boolean>;

const settledMaxMs = 300_000;
const wishMeanMs = 6000;

/** The services workload: one agent per server and a user who keeps changing the deployments. */
export class SimulatedFleet {
  readonly #around: Surroundings;
  readonly #yard: FleetYard;
  readonly #agents: readonly SimulatedAgent[];
  readonly #people: SimulatedClient;
  readonly #random: Random;
  #nextWishMs = 0;
  #isContent = false;

  constructor(_place: number, servers: readonly SimulatedServer[], around: Surroundings) {
    this.#around = around;
    this.#random = new Random(mix(around.options.seed, 80));
    this.#yard = new FleetYard(around);
    this.#agents = servers.map(
      (_, place) => new SimulatedAgent(place, servers, around, this.#yard),
    );
    this.#people = new SimulatedClient(400, servers, around, name => this.#wish(name));
  }

  start(): void {
    for (const agent of this.#agents) agent.start();
    this.#people.start();
  }

  powerLost(id: NodeId): void {
    this.#yard.powerLost(id);
    this.#agents[Number(id.slice(1))]?.powerLost();
  }

  #wish(value: string): Write | undefined {
    const { now, oracle, marks, options } = this.#around;
    const { newest: draft } = oracle.chronicle;
    if (now() < this.#nextWishMs) return undefined;
    this.#nextWishMs = now() + 2 * wishMeanMs * this.#random.next();
    const known = { holder: 'people', value, ttlMs: options.workload.ttlMs, draft };
    const isEmpty = draft.get<ServicesData>('services').deployments.size === 0;
    const wish = isEmpty ? anyDeployment : anyWish;
    const operation = this.#isContent ? this.#opening(draft) : wish(this.#random, known);
    if (operation === undefined) return undefined;
    return {
      transaction: only(operation),
      done: ({ type }) => marks.note(`${operation.op} ${type}`),
    };
  }

  /**
   * Returns an operation that uncordons a node, if any is cordoned, so that services can converge.
   */
  #opening(draft: Parameters<typeof anyWish>[1]['draft']) {
    const closed = [...new ServicesNow(draft).nodes.values()].find(({ isCordoned }) => isCordoned);
    if (closed === undefined) return undefined;
    return { op: 'services.mark', node: closed.name, as: 'open', by: 'people' } as const;
  }

  /** Stops all faults and checks that the running instances converge to the desired state. */
  async settle(runUntil: RunUntil): Promise<void> {
    const { now, oracle, marks } = this.#around;
    this.#isContent = true;
    this.#yard.isFaulty = false;
    this.#people.calmDown();
    for (const agent of this.#agents) agent.calmDown();
    const wrong = (): string | undefined => {
      const { instances, deployments } = new ServicesNow(oracle.chronicle.newest);
      const wanted = [...deployments.values()].flatMap(({ plan }) => plan.units);
      const count = wanted.reduce((sum, { unit }) => sum + unit.replicas, 0);
      const serving = instances.filter(({ state }) => state === 'healthy');
      const idle = instances.filter(({ state }) => state === 'stopped' || state === 'pending');
      const names = serving.map(({ id }) => id).sort();
      if (serving.length + idle.length !== count)
        return `expected ${count} instances, healthy: ${names}`;
      const { running } = this.#yard;
      return names.join() === running.join()
        ? undefined
        : `running: ${running}, expected: ${names}`;
    };
    await runUntil(now() + settledMaxMs, () => wrong() === undefined);
    const left = wrong();
    demand(left === undefined, `liveness: services did not converge: ${left}`);
    marks.note('services converged');
    this.#people.stop();
    for (const agent of this.#agents) agent.stop();
  }
}
