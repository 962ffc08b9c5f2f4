import type { NodeId } from '../../consensus/state/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { mayBeRunning } from '../../machines/services/instance.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { ServerContext } from '../core/server-context.ts';

/** After this time the member is removed even if it still runs instances. */
const drainTimeoutMs = 20_000;

/** Monotonic times of the first and the latest request to remove a member. */
type PendingRemoval = { readonly sinceMs: number; readonly lastRequestMs: number };

/** Moves service instances off a member before it is removed, to avoid downtime. */
export class MemberDrainer {
  readonly #context: ServerContext;
  readonly #removals = new Map<NodeId, PendingRemoval>();

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Starts draining the members. Returns why removal must wait, if so; the caller then retries. */
  drain(leaving: readonly NodeId[]): string | undefined {
    for (const id of leaving) {
      const count = this.#countInstances(id);
      const now = this.#context.host.now();
      const sinceMs = this.#findRemoval(id, now)?.sinceMs ?? this.#startDrain(id, count, now);
      this.#removals.set(id, { sinceMs, lastRequestMs: now });
      const hasTimedOut = now - sinceMs >= drainTimeoutMs;
      if (count > 0 && !hasTimedOut) {
        return `${id} still runs ${count} service instances, which must be moved first`;
      }
      this.#removals.delete(id);
    }
    return undefined;
  }

  /** Clears the draining mark of rejoining members, so that they can run services again. */
  undrain(joining: readonly NodeId[]): void {
    const members = this.#context.host.view().config?.members ?? [];
    for (const id of joining) {
      const isKnown = members.some(member => member.id === id);
      if (!isKnown && this.#services.nodes.get(id)?.isDraining === true) this.#mark(id, 'open');
    }
  }

  /**
   * Counts the instances to drain. Returns 0 for an unreachable member, which is not waited for.
   */
  #countInstances(id: NodeId): number {
    const { transport, nodeId } = this.#context;
    if (id !== nodeId && !transport.connectedPeers().includes(id)) return 0;
    let count = 0;
    for (const [, instance] of this.#services.instances.entries()) {
      if (instance.node === id && mayBeRunning(instance)) count += 1;
    }
    return count;
  }

  /** Returns the pending removal of a member, unless the caller has stopped retrying it. */
  #findRemoval(id: NodeId, now: number): PendingRemoval | undefined {
    const removal = this.#removals.get(id);
    return removal !== undefined && now - removal.lastRequestMs < drainTimeoutMs
      ? removal
      : undefined;
  }

  #startDrain(id: NodeId, count: number, now: number): number {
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
