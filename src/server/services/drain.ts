import type { NodeId } from '../../consensus/state/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { mayRun } from '../../machines/services/instance.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { ServerContext } from '../core/server-context.ts';

/** What cannot move within this time ends with its server. */
const emptyingMaxMs = 20_000;

/** By our own clock: when somebody was asked to go, first and last. */
type Wish = { readonly sinceMs: number; readonly askedAtMs: number };

/** Members that are to go give their services away first, so that nobody misses them. */
export class Emptying {
  readonly #context: ServerContext;
  readonly #wishes = new Map<NodeId, Wish>();

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Why one of them has to stay for now; whoever wants it gone asks again. */
  problem(leaving: readonly NodeId[]): string | undefined {
    for (const id of leaving) {
      const count = this.#countOn(id);
      const now = this.#context.host.now();
      const sinceMs = this.#wishOf(id, now)?.sinceMs ?? this.#begin(id, count, now);
      this.#wishes.set(id, { sinceMs, askedAtMs: now });
      const isOver = now - sinceMs >= emptyingMaxMs;
      if (count > 0 && !isOver) {
        return `${id} still runs ${count} instances of services, which move to other servers first`;
      }
      this.#wishes.delete(id);
    }
    return undefined;
  }

  /** Who joins takes services at once, whatever it was told when it left. */
  welcome(joining: readonly NodeId[]): void {
    const members = this.#context.host.view().config?.members ?? [];
    for (const id of joining) {
      const isKnown = members.some(member => member.id === id);
      if (!isKnown && this.#services.nodes.get(id)?.isDraining === true) this.#mark(id, 'open');
    }
  }

  /** What it would give away; of one that cannot be reached, nobody waits for that. */
  #countOn(id: NodeId): number {
    const { transport, nodeId } = this.#context;
    if (id !== nodeId && !transport.connectedPeers().includes(id)) return 0;
    let count = 0;
    for (const [, one] of this.#services.instances.entries()) {
      if (one.node === id && mayRun(one)) count += 1;
    }
    return count;
  }

  /** Whoever has not asked for so long wants it no more. */
  #wishOf(id: NodeId, now: number): Wish | undefined {
    const wish = this.#wishes.get(id);
    return wish !== undefined && now - wish.askedAtMs < emptyingMaxMs ? wish : undefined;
  }

  #begin(id: NodeId, count: number, now: number): number {
    if (count > 0 && this.#services.nodes.get(id)?.isDraining !== true) {
      this.#mark(id, 'draining');
    }
    return now;
  }

  #mark(node: NodeId, as: 'open' | 'draining'): void {
    const mark = { op: 'services.mark', node, as, by: 'who changes the members' } as const;
    const tick = { type: 'tick', idempotencyMaxBytes: undefined, operations: [mark] } as const;
    this.#context.requests.propose([encodeCommand(tick)], () => undefined);
  }

  get #services(): ServicesState {
    return this.#context.applyLoop.state.states[servicesSlot.name] as ServicesState;
  }
}
