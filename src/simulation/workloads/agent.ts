import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Answer, Operation, QueryAnswer } from '../../machines/runtime/registry.ts';
import { only } from '../../machines/runtime/transaction.ts';
import { Agent, type AgentMemory } from '../../orchestrator/agent/agent.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { mix, Random } from '../core/random.ts';
import { SimulatedClient, type Write } from './client.ts';
import type { FleetYard } from './service-driver.ts';

const askMaxMs = 2000;
/** The mean time between agent faults. */
const faultMeanMs = 8000;
/** The time an agent needs to start and to stop leftover instances. */
const startMs = 1000;

/** Runs a callback unless the agent process has exited. Defers it while the agent is paused. */
type Live = (run: () => void) => void;
/** An operation that the agent has queued for submission, with its result callback. */
type Told = {
  readonly operation: Operation;
  readonly heard: (answer: Answer | undefined, index?: number) => void;
};

/** Runs the production agent on a server's simulated clock and restarts it after crashes. */
export class SimulatedAgent {
  readonly #server: SimulatedServer;
  readonly #around: Surroundings;
  readonly #yard: FleetYard;
  readonly #random: Random;
  readonly #client: SimulatedClient;
  #told: Told[] = [];
  /** The contents of the agent's state file, which survive restarts. */
  #memory: AgentMemory | undefined;
  #boot = 1;
  /** The highest log index that the current agent process has observed. */
  #seenIndex = 0;
  #agent: Agent | undefined;
  #life = 0;
  #missed: (() => void)[] | undefined;
  #isCalm = false;

  constructor(
    place: number,
    servers: readonly SimulatedServer[],
    around: Surroundings,
    yard: FleetYard,
  ) {
    const server = servers[place];
    if (server === undefined) throw new RangeError(`there is no server ${place}`);
    this.#server = server;
    this.#around = around;
    this.#yard = yard;
    this.#random = new Random(mix(around.options.seed, 81, place));
    this.#client = new SimulatedClient(300 + place, servers, around, () => this.#next());
  }

  start(): void {
    this.#begin();
    this.#client.start();
    this.#plan();
  }

  /** Stops injecting faults into the agent. */
  calmDown(): void {
    this.#isCalm = true;
    this.#client.calmDown();
    this.#resume();
  }

  stop(): void {
    this.#client.stop();
    this.#end();
  }

  /** Simulates a reboot of the machine, which restarts the agent. */
  powerLost(): void {
    this.#boot += 1;
    this.#end();
    this.#after(startMs, () => this.#begin());
  }

  #begin(): void {
    if (this.#agent !== undefined) return;
    this.#life += 1;
    this.#around.trace?.(`${this.#server.id} agent starts`);
    const { clock } = this.#server;
    const { now, awaitRest } = this.#around;
    const live = this.#within(this.#life);
    this.#agent = new Agent({
      door: {
        duties: () => this.#ask(live),
        begin: async () => {
          const answer = await this.#say(live, { op: 'services.begin', node: this.#server.id });
          if (answer?.op !== 'services.begin') throw new Error('agent registration failed');
          return answer.epoch;
        },
        report: async report => {
          this.#around.marks.note(`report: ${report.is}`);
          const message = utf8BytesOf(report.message);
          await this.#say(live, { op: 'services.report', ...report, message });
        },
        leave: async epoch => {
          await this.#say(live, { op: 'services.leave', node: this.#server.id, epoch });
        },
      },
      drivers: new Map([['mock', this.#yard.driverOn(this.#server.id, this.#random)]]),
      now: () => clock.at(now()),
      after: (delayMs, run) => {
        let isWanted = true;
        this.#after(clock.trueDuration(Math.max(1, delayMs)), () => {
          if (isWanted) live(run);
        });
        return () => {
          isWanted = false;
        };
      },
      boot: `${this.#boot}`,
      memory: this.#memory,
      keepMemory: memory => {
        this.#memory = memory;
      },
    });
    awaitRest();
    this.#agent.start().catch((error: Error) => this.#around.fail(error.message));
  }

  #within(life: number): Live {
    const live: Live = run => {
      if (life !== this.#life) return;
      if (this.#missed !== undefined) this.#missed.push(() => live(run));
      else {
        this.#around.awaitRest();
        run();
      }
    };
    return live;
  }

  #end(): void {
    this.#agent?.stop();
    this.#agent = undefined;
    this.#life += 1;
    this.#missed = undefined;
    this.#told = [];
    this.#seenIndex = 0;
  }

  #resume(): void {
    const missed = this.#missed ?? [];
    this.#missed = undefined;
    for (const hear of missed) hear();
  }

  /** Schedules the next agent fault. */
  #plan(): void {
    this.#after(2 * faultMeanMs * this.#random.next(), () => {
      if (this.#isCalm) return;
      const awayMs = 3000 * this.#random.next();
      if (this.#random.chance(0.2)) {
        this.#close(awayMs).catch((error: Error) => this.#around.fail(error.message));
        this.#plan();
        return;
      }
      // The agent cannot stop instances while it is down, so tolerate duplicates until it is back.
      this.#yard.unguarded(this.#server.id, this.#around.now() + awayMs + startMs);
      if (this.#random.chance(0.5)) {
        this.#note('agent paused');
        this.#missed ??= [];
        this.#after(awayMs, () => this.#resume());
      } else {
        this.#note('agent crashed');
        this.#end();
        this.#after(awayMs, () => this.#begin());
      }
      this.#plan();
    });
  }

  /** Shuts the agent down gracefully, so that its instances are rescheduled immediately. */
  async #close(awayMs: number): Promise<void> {
    if (this.#agent === undefined || this.#missed !== undefined) return;
    this.#note('agent shut down');
    const { clock } = this.#server;
    const live = this.#within(this.#life);
    // This promise never resolves if the agent crashes during shutdown.
    await this.#agent.close(
      ms =>
        new Promise(resolve =>
          this.#after(clock.trueDuration(ms), () => live(() => resolve(undefined))),
        ),
    );
    this.#end();
    this.#after(awayMs, () => this.#begin());
  }

  #note(what: string): void {
    this.#around.marks.note(what);
    this.#around.trace?.(`${this.#server.id} ${what}`);
  }

  #ask(live: Live): Promise<QueryAnswer<'services.duties'> | undefined> {
    const query = { node: this.#server.id, standing: this.#standing() };
    const minIndex = this.#seenIndex;
    const demand = { consistency: 'local', maxStalenessMs: 0, minIndex } as const;
    return new Promise(resolve => {
      const answer = (told: QueryAnswer<'services.duties'> | undefined, index = 0): void =>
        live(() => {
          this.#seenIndex = Math.max(this.#seenIndex, index);
          resolve(told);
        });
      this.#server.door.ask({ name: 'services.duties', query, demand }, told =>
        // Simulate the latency of the response.
        this.#after(5 * this.#random.next(), () =>
          answer(told?.answer as QueryAnswer<'services.duties'> | undefined, told?.index),
        ),
      );
      this.#after(askMaxMs, () => answer(undefined));
    });
  }

  #standing() {
    return {
      level: 1 + this.#random.below(5),
      ...{ cpuMille: 100, memoryMille: 100, labels: [], driverNotes: [] },
      drivers: this.#agent?.isOpen === true ? ['mock'] : [],
      capacity: { cpuMille: 4000, memoryMib: 1000 },
      shownEpoch: this.#agent?.shownEpoch ?? 0,
      ...{ door: undefined, listensOn: [] },
    };
  }

  #say(live: Live, operation: Operation): Promise<Answer | undefined> {
    return new Promise(resolve =>
      this.#told.push({
        operation,
        heard: (answer, index = 0) =>
          live(() => {
            this.#seenIndex = Math.max(this.#seenIndex, index);
            resolve(answer);
          }),
      }),
    );
  }

  #next(): Write | undefined {
    const [told] = this.#told.splice(0, 1);
    if (told === undefined) return undefined;
    const { operation, heard } = told;
    return {
      transaction: only(operation),
      done: (result, { index }) =>
        heard(result.type === 'done' ? result.answers[0] : undefined, index),
      notAdmitted: () => heard(undefined),
    };
  }

  #after(delayMs: number, run: () => void): void {
    this.#around.queue.push(this.#around.now() + delayMs, run);
  }
}
