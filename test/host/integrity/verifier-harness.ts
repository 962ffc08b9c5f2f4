import { createHash } from 'node:crypto';
import { ConditionMonitor } from '../../../src/common/conditions/monitor.ts';
import { Scheduler } from '../../../src/common/scheduling/scheduler.ts';
import type { Entry } from '../../../src/consensus/state/types.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { StateVerifier } from '../../../src/host/integrity/state-verifier.ts';
import { EventQueue } from '../../../src/simulation/core/event-queue.ts';
import { putKey } from '../../fixtures/commands.ts';
import { createLog } from '../../machines/runtime/state-fixtures.ts';

export const createSha256 = () => createHash('sha256');

class Server {
  readonly id: string;
  readonly log = createLog();
  readonly conditions: ConditionMonitor;
  verifier: StateVerifier | undefined;
  note: string | undefined;
  /** When the server last gossiped. */
  heardAtMs = 0;

  constructor(id: string) {
    this.id = id;
    this.conditions = new ConditionMonitor(id);
  }
}

/** Verifiers on a virtual clock, with instant gossip and replication. n0 leads. */
export class VerifierCluster {
  readonly servers: readonly Server[];
  /** The time that each SHA-256 computation takes. */
  digestMs = 0;
  digestCount = 0;
  #nowMs = 0;
  readonly #voterCount: number;
  readonly #queue = new EventQueue();

  constructor(voterCount: number, nonVoterCount = 0) {
    this.#voterCount = voterCount;
    this.servers = Array.from(
      { length: voterCount + nonVoterCount },
      (_, n) => new Server(`n${n}`),
    );
    for (const server of this.servers) this.start(server);
  }

  get verdicts(): string {
    return this.servers.map(({ verifier }) => verifier?.verdict.type ?? 'down').join(' ');
  }

  get periodMs(): number | undefined {
    return this.get(0).verifier?.figures.find(({ name }) => name === 'period_ms')?.value;
  }

  get(number: number): Server {
    return this.servers[number] as Server;
  }

  /** Starts a verifier on the server's current state. `lastIndex` is the end of its log. */
  start(server: Server, lastIndex = 0): void {
    server.verifier?.stop();
    const hashing = { createHash: () => this.#createHash(), periodMinMs: 1000 };
    server.verifier = new StateVerifier(this.#createContext(server, lastIndex), hashing);
    server.verifier.start();
  }

  stop(server: Server): void {
    server.verifier?.stop();
    server.verifier = undefined;
  }

  /** Applies one write on every server. Each stores its element of `values`, or the first. */
  write(key: string, ...values: readonly string[]): void {
    for (const [number, { log, verifier }] of this.servers.entries()) {
      log.wallMs = Math.floor(this.#nowMs);
      log.do(putKey(key, values[number] ?? values[0] ?? ''));
      const entry = { kind: 'command', index: log.state.appliedIndex, wallMs: log.wallMs };
      verifier?.onApplied(entry as Entry);
    }
  }

  /** Writes every 100 ms, so that the log is never idle. */
  runLoad(durationMs: number): void {
    for (const endMs = this.#nowMs + durationMs; this.#nowMs < endMs; this.run(100))
      this.write('load', 'x');
  }

  run(durationMs: number): void {
    let isOver = false;
    this.#queue.push(this.#nowMs + durationMs, () => {
      isOver = true;
    });
    while (!isOver) {
      const event = this.#queue.pop();
      this.#nowMs = Math.max(this.#nowMs, event?.atMs ?? 0);
      for (const server of this.servers) if (server.verifier) server.heardAtMs = this.#nowMs;
      event?.run();
    }
  }

  #createHash() {
    this.#nowMs += this.digestMs;
    this.digestCount += 1;
    return createSha256();
  }

  #createContext(server: Server, lastIndex: number): HostContext {
    const now = (): number => this.#nowMs;
    const after = (delayMs: number, run: () => void) => {
      let isActive = true;
      this.#queue.push(now() + delayMs, () => isActive && run());
      return () => {
        isActive = false;
      };
    };
    const later = (run: () => void) => after(0, run);
    const scheduler = new Scheduler({ nowMs: now, atNextIteration: later, afterCallbacks: later });
    const toFact = ({ id, note }: Server) => ({ owner: id, hashNote: note });
    const view = {
      identity: { id: server.id },
      role: server.id === 'n0' ? 'leader' : 'follower',
      leader: 'n0',
      knownCommitIndex: 0,
      config: { members: this.servers.map(({ id }, n) => ({ id, isVoter: n < this.#voterCount })) },
      memberFacts: () => this.servers.map(toFact),
      describe: () => ({
        facts: this.servers.map(peer => ({ fact: toFact(peer), ageMs: now() - peer.heardAtMs })),
      }),
    };
    const dispatch = ({ note }: { note: string }): void => {
      server.note = note;
    };
    return {
      ...{
        clock: { monotonicNow: now },
        timers: { after, scheduler },
        conditions: server.conditions,
      },
      ...{ host: { now, dispatch, view: () => view }, applyLoop: server.log, log: { lastIndex } },
    } as unknown as HostContext;
  }
}
