import { levelMax } from '../../common/types.ts';
import type { Fact, NodeId } from '../../consensus/state/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { services } from '../../machines/services/machine.ts';
import type { NodeStanding } from '../../machines/services/node.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { HostContext } from '../core/host-context.ts';
import { noteOf, standingIn } from './node-status.ts';

/** Interval at which node liveness is recorded in the log while services are running. */
const renewEveryMs = 1000;
/** A longer gap between polls means that the leader itself stalled and received nothing. */
const standstillMs = 3 * renewEveryMs;

/**
 * On the leader, records node liveness and status in the log: every second while any instance
 * exists, and otherwise only on changes. The services state machine decides which nodes are lost.
 */
export class NodeKeeper {
  readonly #context: HostContext;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  /** The fact sequence number of each server at the previous poll. */
  #heard: ReadonlyMap<NodeId, number> = new Map();
  #callOff: (() => void) | undefined;

  constructor(context: HostContext) {
    this.#context = context;
  }

  start(): void {
    this.#sleep();
  }

  stop(): void {
    this.#callOff?.();
  }

  #sleep(): void {
    this.#callOff = this.#context.timers.after(renewEveryMs, () => {
      this.#look();
      this.#sleep();
    });
  }

  #look(): void {
    const { host, applyLoop } = this.#context;
    const hasSlept = this.#hasSlept;
    this.#lookedAtMs = host.now();
    if (!this.#isInOffice) return;
    const { instances, nodes } = applyLoop.state.states[servicesSlot.name] as ServicesState;
    const facts = host.view().memberFacts();
    const heardBefore = this.#heard;
    this.#heard = new Map(facts.map(({ owner, sequence }) => [owner, sequence]));
    const isNews = facts.some(({ owner, incarnation, sequence, note }) => {
      const known = nodes.get(owner);
      // A server without an agent stays marked as lost, so its heartbeats are not a change.
      const said = standingIn(note);
      const isBack = said !== undefined || known?.standing !== undefined;
      if (known?.isLost === true) return isBack && isNewer({ incarnation, sequence }, known);
      // Record a silent node, so that no new instances are placed on it.
      const isSilent = known !== undefined && heardBefore.get(owner) === sequence;
      return isSilent || hasChanged(known?.standing, said);
    });
    // A failed proposal is retried by the next poll.
    if (instances.size > 0 || isNews) this.#say(hasSlept, () => undefined);
  }

  /**
   * Records the status of all nodes now. Called after a quorum round, when their facts are fresh.
   */
  sayNow(): Promise<void> {
    return new Promise(resolve => {
      if (this.#isInOffice) this.#say(this.#hasSlept, resolve);
      else resolve();
    });
  }

  get #isInOffice(): boolean {
    const { host, applyLoop } = this.#context;
    return host.view().role === 'leader' && applyLoop.state.level >= services.since;
  }

  /** After a stall, messages from healthy nodes may still be unread. */
  get #hasSlept(): boolean {
    return this.#context.host.now() - this.#lookedAtMs > standstillMs;
  }

  #say(isFirst: boolean, isDone: () => void): void {
    const { host, requests } = this.#context;
    const nodes = host
      .view()
      .memberFacts()
      .map(({ owner, incarnation, sequence, note }) => ({
        ...{ name: owner, incarnation, sequence },
        standing: standingIn(note),
      }));
    const leader = host.view().identity.id;
    const renewal = { op: 'services.renew', nodes, leader, isFirst } as const;
    const tick = { type: 'tick', idempotencyMaxBytes: undefined, operations: [renewal] } as const;
    requests.propose([encodeCommand(tick)], answer => {
      if (answer.type === 'appended') requests.appliedAt(answer.position, isDone);
      else isDone();
    });
  }
}

type Stamp = Pick<Fact, 'incarnation' | 'sequence'>;
const isNewer = (fact: Stamp, known: Stamp): boolean =>
  fact.incarnation !== known.incarnation || fact.sequence > known.sequence;

/** Detects status changes that affect placement or routing. Ignores small load fluctuations. */
function hasChanged(known: NodeStanding | undefined, said: NodeStanding | undefined): boolean {
  if (known === undefined || said === undefined) return known !== said;
  const { level, cpuMille, memoryMille, shownEpoch } = known;
  const asLoaded = { ...said, level, cpuMille, memoryMille, shownEpoch };
  return Math.abs(level - said.level) > levelMax / 10 || noteOf(known) !== noteOf(asLoaded);
}
