import type { Desk } from '../../host/jobs/dispatcher.ts';
import type { TakerWanting } from '../../machines/jobs/worker-operations.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { HandedJobs, HandedListener } from '../cluster/replies.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import type { Random } from '../core/random.ts';

type Want = {
  readonly taker: TakerWanting;
  readonly got: (jobs: HandedJobs) => void;
  /** The time at which the worker stopped waiting and requested the claim's final result. */
  settlingAtMs: number | undefined;
};
type Stream = { readonly server: SimulatedServer; readonly life: number; readonly desk: Desk };

/**
 * A gateway that claims jobs for its workers over one stream to the leader. The stream breaks at
 * random, often with a response in flight. The gateway then resends all claims with the same IDs.
 */
export class SimulatedDesk {
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #breaks: number;
  readonly #wants = new Map<string, Want>();
  #stream: Stream | undefined;
  #isStopped = false;

  constructor(
    servers: readonly SimulatedServer[],
    around: Surroundings,
    draws: { readonly random: Random; readonly breaks: number },
  ) {
    this.#servers = servers;
    this.#around = around;
    this.#random = draws.random;
    this.#breaks = draws.breaks;
  }

  start(): void {
    const pauseMs = this.#around.options.timings.heartbeatIntervalMs * this.#random.between(0.2, 1);
    this.#around.queue.push(this.#around.now() + pauseMs, () => {
      if (this.#isStopped) return;
      if (this.#isBroken()) this.#connect();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#leave();
  }

  /** Returns whether any claim has waited longer than `timeoutMs` for its final result. */
  hasForgotten(patienceMs: number): boolean {
    const longAgoMs = this.#around.now() - patienceMs;
    return [...this.#wants.values()].some(
      ({ settlingAtMs = Number.POSITIVE_INFINITY }) => settlingAtMs < longAgoMs,
    );
  }

  want(taker: TakerWanting, got: Want['got']): void {
    const want: Want = { taker, got, settlingAtMs: undefined };
    this.#wants.set(taker.id, want);
    if (this.#stream !== undefined) this.#ask(this.#stream, want);
  }

  /** Stops waiting for jobs and requests the claim's final result. */
  settle(id: string): void {
    const want = this.#wants.get(id);
    if (want === undefined) return;
    want.settlingAtMs = this.#around.now();
    this.#later(() => this.#stream?.desk.settle(id));
  }

  #ask({ desk }: Stream, { taker, settlingAtMs }: Want): void {
    this.#later(() => {
      desk.want(taker);
      if (settlingAtMs !== undefined) desk.settle(taker.id);
    });
  }

  #isBroken(): boolean {
    const { server, life } = this.#stream ?? {};
    const isGone = server?.process === undefined || server.life !== life;
    // Like the real gateway, eventually abandon an unresponsive server.
    const isSilent = server?.isPaused === true && this.#random.chance(0.1);
    return isGone || isSilent || this.#random.chance(this.#breaks / 5);
  }

  #connect(): void {
    this.#leave();
    const leaders = this.#servers.filter(({ isLeader }) => isLeader);
    const server = leaders[this.#random.below(leaders.length)];
    // Messages that arrive on a closed stream are dropped.
    let isOpen = true;
    const listener: HandedListener = {
      handed: (id, jobs) => this.#later(() => isOpen && this.#hear(id, jobs)),
      ended: () => this.#later(() => isOpen && this.#leave()),
    };
    const desk = server?.door.openDesk(listener);
    if (server === undefined || desk === undefined) return;
    const close = (): void => {
      isOpen = false;
      desk.close();
    };
    this.#stream = { server, life: server.life, desk: { ...desk, close } };
    for (const want of this.#wants.values()) this.#ask(this.#stream, want);
  }

  #hear(id: string, jobs: HandedJobs): void {
    if (this.#random.chance(this.#breaks)) {
      this.#around.marks.note('claim response lost');
      this.#leave();
      return;
    }
    const want = this.#wants.get(id);
    this.#wants.delete(id);
    this.#around.oracle.chronicle.jobs.received(jobs.map(({ run }) => run.token));
    want?.got(jobs);
  }

  #leave(): void {
    this.#stream?.desk.close();
    this.#stream = undefined;
  }

  #later(run: () => void): void {
    this.#around.queue.push(this.#around.now() + this.#around.options.network.delayMs, run);
  }
}
