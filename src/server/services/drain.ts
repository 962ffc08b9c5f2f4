import type { NodeId } from '../../consensus/state/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { mayRun } from '../../machines/services/instance.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { ServerContext } from '../core/server-context.ts';

/** After this time the member is removed even if it still runs instances. */
const emptyingMaxMs = 20_000;

/** Monotonic times of the first and the latest request to remove a member. */
type Wish = { readonly sinceMs: number; readonly askedAtMs: number };

/** Moves service instances off a member before it is removed, to avoid downtime. */
export class Emptying {
  readonly #context: ServerContext;
  readonly #wishes = new Map<NodeId, Wish>();

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Starts draining the members. Returns why removal must wait, if so; the caller then retries. */
  problem(leaving: readonly NodeId[]): string | undefined {
    for (const id of leaving) {
      const count = this.#countOn(id);
      const now = this.#context.host.now();
      const sinceMs = this.#wishOf(id, now)?.sinceMs ?? this.#begin(id, count, now);
      this.#wishes.set(id, { sinceMs, askedAtMs: now });
      const isOver = now - sinceMs >= emptyingMaxMs;
      if (count > 0 && !isOver) {
        return `${id} still runs ${count} service instances, which must be moved first`;
      }
      this.#wishes.delete(id);
    }
    return undefined;
  }

  /** Clears the draining mark of rejoining members, so that they can run services again. */
  welcome(joining: readonly NodeId[]): void {
    const members = this.#context.host.view().config?.members ?? [];
    for (const id of joining) {
      const isKnown = members.some(member => member.id === id);
      if (!isKnown && this.#services.nodes.get(id)?.isDraining === true) this.#mark(id, 'open');
    }
  }

  /**
   * Counts the instances to drain. Returns 0 for an unreachable member, which is not waited for.
   */
  #countOn(id: NodeId): number {
    const { transport, nodeId } = this.#context;
    if (id !== nodeId && !transport.connectedPeers().includes(id)) return 0;
    let count = 0;
    for (const [, one] of this.#services.instances.entries()) {
      if (one.node === id && mayRun(one)) count += 1;
    }
    return count;
  }

  /** Returns the pending removal of a member, unless the caller has stopped retrying it. */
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
    const mark = { op: 'services.mark', node, as, by: 'membership change' } as const;
    const tick = { type: 'tick', idempotencyMaxBytes: undefined, operations: [mark] } as const;
    this.#context.requests.propose([encodeCommand(tick)], () => undefined);
  }

  get #services(): ServicesState {
    return this.#context.applyLoop.state.states[servicesSlot.name] as ServicesState;
  }
}
