import type { NodeId } from '../../common/types.ts';
import type {
  Driver,
  ExitResult,
  InstanceSpec,
  RunId,
  RunningInstance,
} from '../../orchestrator/spec/driver.ts';
import type { Environment } from '../cluster/environment.ts';
import type { Random } from '../core/random.ts';
import { ServicesDraft } from '../models/services/data.ts';
import { SimulatedVolumes } from './service-volumes.ts';

/** A service instance that is actually running, regardless of the replicated state. */
type SimulatedTask = RunId & {
  readonly node: NodeId;
  readonly replicaKey: string;
  readonly deployment: string;
  readonly services: readonly string[];
  /** The volume copies that it mounts. */
  readonly copies: readonly string[];
  readonly end: (exit: ExitResult) => void;
  readonly running: RunningInstance;
};

/** The maximum time that the driver takes to start or stop an instance. */
const startDelayMaxMs = 300;
const killDelayMaxMs = 50;
const meanLifetimeMs = 60_000;

/**
 * Tracks the instances running on all machines, which outlive agents and servers. Checks that a
 * service replica never runs twice, except while one instance is replacing another or is exempt from
 * fencing, and that an exempt one never shares a volume copy with its successor.
 */
export class SimulatedRuntime {
  readonly #env: Environment;
  readonly #tasks = new Set<SimulatedTask>();
  /** For each node, the time until which its agent is down and cannot stop instances. */
  readonly #agentDownUntilMs = new Map<NodeId, number>();
  /** For each node, the runs (`ID epoch`) that its agent has saved as exempt from fencing. */
  readonly #unfencedRunsByNode = new Map<NodeId, readonly string[]>();
  /** An agent may learn too late that a run has lost its exemption. */
  readonly #onceUnfencedRuns = new Set<string>();
  /** Whether instances fail at random. Disabled for the convergence check. */
  isFaulty = true;
  readonly volumes: SimulatedVolumes;

  constructor(env: Environment) {
    this.#env = env;
    this.volumes = new SimulatedVolumes(env);
  }

  /** The sorted IDs of the running instances. */
  get running(): readonly string[] {
    return [...this.#tasks].map(({ instance }) => instance).sort((a, b) => (a < b ? -1 : 1));
  }

  powerLost(node: NodeId): void {
    for (const task of this.#listTasksOnNode(node))
      task.end({ isSuccess: false, message: 'no power' });
  }

  /** Records that a node's agent is unavailable until `untilMs`. */
  markAgentDown(node: NodeId, untilMs: number): void {
    this.#agentDownUntilMs.set(node, untilMs);
  }

  markUnfenced(node: NodeId, runs: readonly string[]): void {
    this.#unfencedRunsByNode.set(node, runs);
    for (const run of runs) this.#onceUnfencedRuns.add(run);
  }

  #isUnfenced({ node, instance, epoch }: SimulatedTask): boolean {
    return this.#unfencedRunsByNode.get(node)?.includes(`${instance} ${epoch}`) === true;
  }

  /** Returns a driver for one node, with random delays and start failures. */
  createDriver(node: NodeId, random: Random): Driver {
    return {
      checkAvailability: async () => undefined,
      version: async () => '1',
      listRunning: async () =>
        this.#listTasksOnNode(node).map(task => ({ ...task, ...task.running })),
      start: async instanceSpec => {
        const shouldFailStart = this.isFaulty && random.chance(0.1);
        // The instance exists from now on, even if the agent crashes before the call returns.
        const task = shouldFailStart ? undefined : this.#startInstance(node, instanceSpec, random);
        await this.#wait(startDelayMaxMs * random.next());
        if (task === undefined) throw new Error('it does not start');
        return task.running;
      },
    };
  }

  #listTasksOnNode(node: NodeId): SimulatedTask[] {
    return [...this.#tasks].filter(task => task.node === node);
  }

  #startInstance(node: NodeId, spec: InstanceSpec, random: Random): SimulatedTask {
    const { instance, epoch, deployment, unit, replica } = spec;
    this.volumes.checkStart(node, spec);
    let endInstance = (_: ExitResult): void => undefined;
    const ended = new Promise<ExitResult>(resolve => {
      endInstance = exit => {
        if (!this.#tasks.delete(task)) return;
        this.#env.flushPromises();
        this.#env.trace?.(`${node} ${instance} has ended: ${exit.message}`);
        resolve(exit);
      };
    });
    const endLater = (maxMs: number): void =>
      this.#schedule(maxMs * random.next(), () =>
        endInstance({ isSuccess: false, message: 'told to end' }),
      );
    const healthyAtMs = this.#env.now() + 2 * startDelayMaxMs * random.next();
    let [isServing, isStopping] = [false, false];
    const runningInstance: RunningInstance = {
      addresses: [],
      ended,
      stop: () => {
        isStopping = true;
        endLater(startDelayMaxMs);
      },
      kill: () => {
        if (!isStopping && isServing && this.#isUnfenced(task))
          this.#env.fail(`${node} kills ${instance}, which is exempt from fencing`);
        endLater(killDelayMaxMs);
      },
      check: async () => {
        if (this.#env.now() < healthyAtMs) return undefined;
        isServing = true;
        if (this.#tasks.has(task)) this.volumes.write(node, spec);
        return this.isFaulty && random.chance(0.02) ? 'unwell' : '';
      },
    };
    const replicaKey = `${deployment}/${unit}/${replica}`;
    const recordedInstance = new ServicesDraft(this.#env.checker.stateChecker.latest).get(instance);
    // The cluster's record may already describe a later run of this instance, with other services.
    const services = recordedInstance?.epoch === epoch ? recordedInstance.services : [];
    const task = {
      instance,
      epoch,
      node,
      replicaKey,
      deployment,
      services,
      copies: [...(spec.volumeCopies?.values() ?? [])],
      running: runningInstance,
      end: (exit: ExitResult) => endInstance(exit),
    };
    this.#checkNoDuplicate(task);
    this.#tasks.add(task);
    this.#env.trace?.(`${node} ${instance} runs for ${replicaKey}, epoch ${epoch}`);
    this.#schedule(meanLifetimeMs * 2 * random.next(), () => {
      if (this.isFaulty) endInstance({ isSuccess: random.chance(0.3), message: 'by itself' });
    });
    return task;
  }

  #checkNoDuplicate(task: SimulatedTask): void {
    const { instance, replicaKey, node } = task;
    const { checker, coverage, now, fail } = this.#env;
    const recordedState = new ServicesDraft(checker.stateChecker.latest);
    for (const other of this.#tasks) {
      if (other.replicaKey !== replicaKey && !sharesServiceAcrossGroups(task, other)) continue;
      const isReplacement =
        recordedState.get(instance)?.replaces === other.instance ||
        recordedState.get(other.instance)?.replaces === instance;
      const sharesCopy =
        other.node === node && task.copies.some(copy => other.copies.includes(copy));
      if (isReplacement) coverage.increment('instances overlap during a replacement');
      else if (this.#onceUnfencedRuns.has(`${other.instance} ${other.epoch}`) && !sharesCopy)
        coverage.increment('a surplus instance runs');
      else if ((this.#agentDownUntilMs.get(other.node) ?? 0) >= now()) {
        coverage.increment('instances overlap while an agent is down');
      } else
        fail(
          `${replicaKey} runs twice: ${other.instance} on ${other.node}, ${instance} on ${node}`,
        );
    }
  }

  #schedule(delayMs: number, run: () => void): void {
    this.#env.queue.push(this.#env.now() + delayMs, run);
  }

  #wait(delayMs: number): Promise<void> {
    return new Promise(resolve =>
      this.#schedule(delayMs, () => {
        this.#env.flushPromises();
        resolve();
      }),
    );
  }
}

/** Whether the same service is running as part of two different service groups, which is a bug. */
const sharesServiceAcrossGroups = (task: SimulatedTask, other: SimulatedTask): boolean =>
  task.deployment === other.deployment &&
  task.replicaKey.split('/')[1] !== other.replicaKey.split('/')[1] &&
  task.services.some(service => other.services.includes(service));
