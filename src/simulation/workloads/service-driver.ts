import type { NodeId } from '../../common/types.ts';
import type { Driver, End, Running, Start, Work } from '../../orchestrator/spec/driver.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { Random } from '../core/random.ts';
import { ServicesNow } from '../models/services-data.ts';

/** A service instance that is actually running, regardless of the replicated state. */
type Thing = Start & {
  readonly node: NodeId;
  readonly place: string;
  readonly deployment: string;
  readonly services: readonly string[];
  readonly end: (how: End) => void;
  readonly running: Running;
};

/** The maximum time that the driver takes to start or stop an instance. */
const startMaxMs = 300;
const killMaxMs = 50;
const lifeMeanMs = 60_000;

/**
 * Tracks the instances running on all machines, which outlive agents and servers. Checks that a
 * service replica never runs twice, except while one instance is replacing another.
 */
export class FleetYard {
  readonly #around: Surroundings;
  readonly #things = new Set<Thing>();
  /** For each node, the time until which its agent is down and cannot stop instances. */
  readonly #unguardedUntilMs = new Map<NodeId, number>();
  /** Whether instances fail at random. Disabled for the convergence check. */
  isFaulty = true;

  constructor(around: Surroundings) {
    this.#around = around;
  }

  /** The sorted IDs of the running instances. */
  get running(): readonly string[] {
    return [...this.#things].map(({ instance }) => instance).sort((a, b) => (a < b ? -1 : 1));
  }

  powerLost(node: NodeId): void {
    for (const thing of this.#on(node)) thing.end({ isSuccess: false, message: 'no power' });
  }

  /** Records that a node's agent is unavailable until `untilMs`. */
  unguarded(node: NodeId, untilMs: number): void {
    this.#unguardedUntilMs.set(node, untilMs);
  }

  /** Returns a driver for one node, with random delays and start failures. */
  driverOn(node: NodeId, random: Random): Driver {
    return {
      problem: async () => undefined,
      version: async () => '1',
      found: async () => this.#on(node).map(thing => ({ ...thing, ...thing.running })),
      start: async work => {
        const isFailure = this.isFaulty && random.chance(0.1);
        // The instance exists from now on, even if the agent crashes before the call returns.
        const thing = isFailure ? undefined : this.#begin(node, work, random);
        await this.#wait(startMaxMs * random.next());
        if (thing === undefined) throw new Error('it does not start');
        return thing.running;
      },
    };
  }

  #on(node: NodeId): Thing[] {
    return [...this.#things].filter(thing => thing.node === node);
  }

  #begin(
    node: NodeId,
    { instance, epoch, deployment, unit, replica }: Work,
    random: Random,
  ): Thing {
    let end = (_: End): void => undefined;
    const ended = new Promise<End>(resolve => {
      end = how => {
        if (!this.#things.delete(thing)) return;
        this.#around.awaitRest();
        this.#around.trace?.(`${node} ${instance} has ended: ${how.message}`);
        resolve(how);
      };
    });
    const endLater = (maxMs: number): void =>
      this.#after(maxMs * random.next(), () => end({ isSuccess: false, message: 'told to end' }));
    const isWellAtMs = this.#around.now() + 2 * startMaxMs * random.next();
    const running: Running = {
      addresses: [],
      ended,
      stop: () => endLater(startMaxMs),
      kill: () => endLater(killMaxMs),
      check: async () => {
        if (this.#around.now() < isWellAtMs) return undefined;
        return this.isFaulty && random.chance(0.02) ? 'unwell' : '';
      },
    };
    const place = `${deployment}/${unit}/${replica}`;
    const known = new ServicesNow(this.#around.oracle.chronicle.newest).get(instance);
    // The replicated state may already describe a later start, with different services.
    const services = known?.epoch === epoch ? known.services : [];
    const thing = {
      ...{ instance, epoch, node, place, deployment, services, running },
      end: (how: End) => end(how),
    };
    this.#judge(thing);
    this.#things.add(thing);
    this.#around.trace?.(`${node} ${instance} runs for ${place}, epoch ${epoch}`);
    this.#after(lifeMeanMs * 2 * random.next(), () => {
      if (this.isFaulty) end({ isSuccess: random.chance(0.3), message: 'by itself' });
    });
    return thing;
  }

  #judge(thing: Thing): void {
    const { instance, place, node } = thing;
    const { oracle, marks, now, fail } = this.#around;
    const known = new ServicesNow(oracle.chronicle.newest);
    for (const other of this.#things) {
      if (other.place !== place && !haveSame(thing, other)) continue;
      const isPair =
        known.get(instance)?.replaces === other.instance ||
        known.get(other.instance)?.replaces === instance;
      if (isPair) marks.note('instances overlap during a replacement');
      else if ((this.#unguardedUntilMs.get(other.node) ?? 0) >= now()) {
        marks.note('instances overlap while an agent is down');
      } else
        fail(`${place} runs twice: ${other.instance} on ${other.node}, ${instance} on ${node}`);
    }
  }

  #after(delayMs: number, run: () => void): void {
    this.#around.queue.push(this.#around.now() + delayMs, run);
  }

  #wait(delayMs: number): Promise<void> {
    return new Promise(resolve =>
      this.#after(delayMs, () => {
        this.#around.awaitRest();
        resolve();
      }),
    );
  }
}

/** Returns whether instances of two different units run the same service, which is forbidden. */
const haveSame = (one: Thing, other: Thing): boolean =>
  one.deployment === other.deployment &&
  one.place.split('/')[1] !== other.place.split('/')[1] &&
  one.services.some(service => other.services.includes(service));
