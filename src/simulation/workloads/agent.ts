import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type {
  Operation,
  OperationResult,
  QueryFields,
  QueryName,
  QueryResult,
} from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { Agent } from '../../orchestrator/agent/agent.ts';
import type { AgentState } from '../../orchestrator/agent/agent-state.ts';
import type { Driver } from '../../orchestrator/spec/driver.ts';
import { VolumeManager } from '../../orchestrator/volumes/volume-manager.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mixSeed, Random } from '../core/random.ts';
import { SimulatedClient, type Write } from './client.ts';
import type { SimulatedRuntime } from './service-driver.ts';

const queryTimeoutMs = 2000;
const volumePollIntervalMs = 1000;
/** The mean time between agent faults. */
const meanFaultIntervalMs = 8000;
/** The time an agent needs to start and to stop leftover instances. */
const agentStartupMs = 1000;

/** Runs a callback unless the agent process has exited. Defers it while the agent is paused. */
type ProcessRunner = (run: () => void) => void;
/** An operation that the agent has queued for submission, with its result callback. */
type PendingOperation = {
  readonly operation: Operation;
  readonly onResult: (answer: OperationResult | undefined, index?: number) => void;
};

/** Runs the production agent on a server's simulated clock and restarts it after crashes. */
export class SimulatedAgent {
  readonly #server: SimulatedServer;
  readonly #env: Environment;
  readonly #runtime: SimulatedRuntime;
  readonly #random: Random;
  readonly #client: SimulatedClient;
  #pendingOperations: PendingOperation[] = [];
  /** The contents of the agent's state file, which survive restarts. */
  #savedState: AgentState | undefined;
  #bootCount = 1;
  /** The highest log index that the current agent process has observed. */
  #highestSeenIndex = 0;
  #agent: Agent | undefined;
  #generation = 0;
  #deferredTasks: (() => void)[] | undefined;
  #isStable = false;
  /** Set from the start of a graceful stop until the agent resumes or ends. */
  #isStopping = false;

  constructor(
    index: number,
    servers: readonly SimulatedServer[],
    env: Environment,
    runtime: SimulatedRuntime,
  ) {
    const server = servers[index];
    if (server === undefined) throw new RangeError(`there is no server ${index}`);
    this.#server = server;
    this.#env = env;
    this.#runtime = runtime;
    this.#random = new Random(mixSeed(env.options.seed, 81, index));
    this.#client = new SimulatedClient(300 + index, servers, env, () => this.#nextWrite());
  }

  start(): void {
    this.#startAgent();
    this.#client.start();
    this.#scheduleFault();
  }

  /** Stops injecting faults into the agent. */
  stabilize(): void {
    this.#isStable = true;
    this.#client.stabilize();
    this.#resume();
  }

  stop(): void {
    this.#client.stop();
    this.#killAgent();
  }

  /** Simulates a reboot of the machine, which restarts the agent. */
  powerLost(): void {
    this.#bootCount += 1;
    this.#killAgent();
    this.#schedule(agentStartupMs, () => this.#startAgent());
  }

  #startAgent(): void {
    if (this.#agent !== undefined) return;
    this.#generation += 1;
    this.#env.trace?.(`${this.#server.id} agent starts`);
    const { clock } = this.#server;
    const { now, flushPromises } = this.#env;
    const runIfAlive = this.#createRunner(this.#generation);
    this.#agent = new Agent({
      backend: {
        getAssignments: () =>
          this.#query(runIfAlive, 'services.duties', {
            node: this.#server.id,
            standing: this.#buildNodeStatus(),
          }),
        register: async () => {
          const result = await this.#submit(runIfAlive, {
            op: 'services.begin',
            node: this.#server.id,
          });
          if (result?.op !== 'services.begin') throw new Error('agent registration failed');
          return result.epoch;
        },
        report: async report => {
          this.#env.coverage.increment(`report: ${report.is}`);
          const message = encodeUtf8(report.message);
          await this.#submit(runIfAlive, { op: 'services.report', ...report, message });
        },
        leave: async epoch => {
          await this.#submit(runIfAlive, { op: 'services.leave', node: this.#server.id, epoch });
        },
      },
      drivers: new Map([['mock', this.#startVolumeManager(runIfAlive)]]),
      now: () => clock.at(now()),
      after: (delayMs, run) => {
        let isActive = true;
        this.#schedule(clock.trueDuration(Math.max(1, delayMs)), () => {
          if (isActive) runIfAlive(run);
        });
        return () => {
          isActive = false;
        };
      },
      boot: `${this.#bootCount}`,
      savedState: this.#savedState,
      keepMemory: state => {
        this.#savedState = state;
        this.#runtime.markUnfenced(this.#server.id, state.overlapping);
      },
    });
    flushPromises();
    this.#agent.start().catch((error: Error) => this.#env.fail(error.message));
  }

  /** Returns the driver, wrapped so that it starts instances on their volumes. */
  #startVolumeManager(runIfAlive: ProcessRunner): Driver {
    const { id: node, clock } = this.#server;
    const wait = (ms: number): Promise<void> =>
      new Promise(resolve => this.#schedule(clock.trueDuration(ms), () => runIfAlive(resolve)));
    const manager = new VolumeManager({
      node,
      wait,
      store: this.#runtime.volumes.createStore(node, this.#random, wait),
      backend: {
        submit: operation => this.#submit(runIfAlive, operation),
        listVolumes: async () => {
          const answer = await this.#query(runIfAlive, 'services.volumes', {
            deployment: undefined,
            node,
          });
          if (answer === undefined) throw new Error('the server does not respond');
          return answer;
        },
      },
    });
    const pollLater = (): void => {
      wait(volumePollIntervalMs)
        .then(() => manager.poll())
        .then(pollLater, pollLater);
    };
    pollLater();
    return manager.wrapDriver(this.#runtime.createDriver(node, this.#random), true);
  }

  #createRunner(generation: number): ProcessRunner {
    const runIfAlive: ProcessRunner = run => {
      if (generation !== this.#generation) return;
      if (this.#deferredTasks !== undefined) this.#deferredTasks.push(() => runIfAlive(run));
      else {
        this.#env.flushPromises();
        run();
      }
    };
    return runIfAlive;
  }

  #killAgent(): void {
    this.#agent?.stop();
    this.#agent = undefined;
    this.#isStopping = false;
    this.#generation += 1;
    this.#deferredTasks = undefined;
    this.#pendingOperations = [];
    this.#highestSeenIndex = 0;
  }

  #resume(): void {
    const deferredTasks = this.#deferredTasks ?? [];
    this.#deferredTasks = undefined;
    for (const callback of deferredTasks) callback();
  }

  /** Schedules the next agent fault. */
  #scheduleFault(): void {
    this.#schedule(2 * meanFaultIntervalMs * this.#random.next(), () => {
      if (this.#isStable) return;
      const downtimeMs = 3000 * this.#random.next();
      if (this.#random.chance(0.2)) {
        this.#close(downtimeMs).catch((error: Error) => this.#env.fail(error.message));
        this.#scheduleFault();
        return;
      }
      // An agent that is down cannot stop its instances, so allow them to run alongside their
      // replacements until it is back.
      this.#runtime.markAgentDown(this.#server.id, this.#env.now() + downtimeMs + agentStartupMs);
      if (this.#random.chance(0.5)) {
        this.#recordEvent('agent paused');
        this.#deferredTasks ??= [];
        this.#schedule(downtimeMs, () => this.#resume());
      } else {
        this.#recordEvent('agent crashed');
        this.#killAgent();
        this.#schedule(downtimeMs, () => this.#startAgent());
      }
      this.#scheduleFault();
    });
  }

  /** Stops the fenced instances gracefully. The agent is then replaced, or resumes as after a restart. */
  async #close(downtimeMs: number): Promise<void> {
    if (this.#agent === undefined || this.#deferredTasks !== undefined || this.#isStopping) return;
    this.#isStopping = true;
    this.#recordEvent('agent shut down');
    const { clock } = this.#server;
    const runIfAlive = this.#createRunner(this.#generation);
    // This promise never resolves if the agent crashes during shutdown.
    const agent = this.#agent;
    await agent.standBy(
      ms =>
        new Promise(resolve =>
          this.#schedule(clock.trueDuration(ms), () => runIfAlive(() => resolve(undefined))),
        ),
    );
    if (agent !== this.#agent) return;
    if (this.#random.chance(0.5)) {
      this.#killAgent();
      this.#schedule(downtimeMs, () => this.#startAgent());
      return;
    }
    this.#recordEvent('agent stood by');
    const operation = { op: 'services.standBy', node: this.#server.id } as const;
    this.#submit(runIfAlive, operation).catch(() => undefined);
    this.#schedule(downtimeMs, () =>
      runIfAlive(() => {
        this.#isStopping = false;
        agent.resume();
      }),
    );
  }

  #recordEvent(event: string): void {
    this.#env.coverage.increment(event);
    this.#env.trace?.(`${this.#server.id} ${event}`);
  }

  #query<Name extends QueryName>(
    runIfAlive: ProcessRunner,
    name: Name,
    query: QueryFields<Name>,
  ): Promise<QueryResult<Name> | undefined> {
    const minIndex = this.#highestSeenIndex;
    const readOptions = { consistency: 'local', maxStalenessMs: 0, minIndex } as const;
    return new Promise(resolve => {
      const resolveResponse = (response: QueryResult<Name> | undefined, index = 0): void =>
        runIfAlive(() => {
          this.#highestSeenIndex = Math.max(this.#highestSeenIndex, index);
          resolve(response);
        });
      this.#server.endpoint.query({ name, query, readOptions }, response =>
        // Simulate the latency of the response.
        this.#schedule(5 * this.#random.next(), () =>
          resolveResponse(response?.answer as QueryResult<Name> | undefined, response?.index),
        ),
      );
      this.#schedule(queryTimeoutMs, () => resolveResponse(undefined));
    });
  }

  #buildNodeStatus() {
    return {
      level: 1 + this.#random.below(5),
      cpuMille: 100,
      memoryMille: 100,
      labels: [],
      driverNotes: [],
      drivers: this.#agent?.isOpen === true ? ['mock'] : [],
      capacity: { cpuMille: 4000, memoryMib: 1000 },
      shownEpoch: this.#agent?.shownEpoch ?? 0,
      door: undefined,
      listensOn: [],
    };
  }

  #submit(runIfAlive: ProcessRunner, operation: Operation): Promise<OperationResult | undefined> {
    return new Promise(resolve =>
      this.#pendingOperations.push({
        operation,
        onResult: (result, index = 0) =>
          runIfAlive(() => {
            this.#highestSeenIndex = Math.max(this.#highestSeenIndex, index);
            resolve(result);
          }),
      }),
    );
  }

  #nextWrite(): Write | undefined {
    const [pendingOperation] = this.#pendingOperations.splice(0, 1);
    if (pendingOperation === undefined) return undefined;
    const { operation, onResult } = pendingOperation;
    return {
      transaction: singleOperation(operation),
      done: (result, { index }) =>
        onResult(result.type === 'done' ? result.answers[0] : undefined, index),
      notAdmitted: () => onResult(undefined),
    };
  }

  #schedule(delayMs: number, run: () => void): void {
    this.#env.queue.push(this.#env.now() + delayMs, run);
  }
}
