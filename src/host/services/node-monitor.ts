import { levelMax } from '../../common/types.ts';
import type { Fact, NodeId } from '../../consensus/state/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { services } from '../../machines/services/machine.ts';
import type { NodeStanding } from '../../machines/services/node.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { HostContext } from '../core/host-context.ts';
import { noteOf, standingIn } from './node-status.ts';

/** While services run, the log hears of their nodes so often. */
const renewEveryMs = 1000;
/** Whoever has not looked for longer than this stood still, and could not hear anybody. */
const standstillMs = 3 * renewEveryMs;

/**
 * Tells the log which nodes are heard, at the leader: once a second while anything runs, and when
 * somebody has something new to say. The log decides who is lost.
 */
export class NodeKeeper {
  readonly #context: HostContext;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  /** How far the fact of each server had come at the last look. */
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
      // One that runs no services is lost to them, and its heartbeats are no news.
      const said = standingIn(note);
      const isBack = said !== undefined || known?.standing !== undefined;
      if (known?.isLost === true) return isBack && isNewer({ incarnation, sequence }, known);
      // Nothing is given to one that is silent, once the log knows.
      const isSilent = known !== undefined && heardBefore.get(owner) === sequence;
      return isSilent || hasChanged(known?.standing, said);
    });
    // What does not come through is said again in a second.
    if (instances.size > 0 || isNews) this.#say(hasSlept, () => undefined);
  }

  /** Whoever asks after a proof of the leadership has just heard a majority. */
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

  /** Then it may not have read yet what others have said meanwhile. */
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

/** Something that changes where services go, or how they are reached; loads waver by a level. */
function hasChanged(known: NodeStanding | undefined, said: NodeStanding | undefined): boolean {
  if (known === undefined || said === undefined) return known !== said;
  const { level, cpuMille, memoryMille, shownEpoch } = known;
  const asLoaded = { ...said, level, cpuMille, memoryMille, shownEpoch };
  return Math.abs(level - said.level) > levelMax / 10 || noteOf(known) !== noteOf(asLoaded);
}
