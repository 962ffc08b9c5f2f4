import type { NodeStatus } from '../../machines/services/node.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { HostContext } from '../core/host-context.ts';
import { encodeNodeStatus } from './node-status.ts';

const sampleIntervalMs = 100;
/**
 * Minimum number of (gossip sequence number, time) samples to keep: one minute's worth. They date
 * this server's gossip updates. An update older than all samples cannot extend the node's lease.
 */
const samplesMax = 600;
/** An agent that has not reported for this long is considered down. */
const agentTimeoutMs = 5000;

/**
 * Computes how long this server may keep running services before it must stop them (fencing).
 *
 * The leader records each server's latest gossip update in the log. The lease starts at the time
 * when this server produced its newest recorded update. The services are reassigned only after no
 * newer update has been recorded for longer than the lease. This holds regardless of leader
 * changes, apply lag and partitions: an entry applied an hour late refers to an update that is an
 * hour old.
 */
export class NodeLease {
  readonly #context: HostContext;
  /** Periodic samples of the sequence number of this server's gossip updates, oldest first. */
  readonly #sequenceSamples: { readonly sequence: number; readonly atMs: number }[] = [];
  #cancelTimer: (() => void) | undefined;
  /** The agent's last reported status, or undefined while no agent is running. */
  #agentStatus: NodeStatus | undefined;
  #reportedAtMs = 0;

  constructor(context: HostContext) {
    this.#context = context;
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** Publishes the node status by gossip. The agent reports it periodically while it runs. */
  reportStatus(status: NodeStatus): void {
    this.#agentStatus = status;
    this.#reportedAtMs = this.#context.host.now();
    this.#context.host.dispatch({ type: 'note', note: encodeNodeStatus(status) });
    if (this.#cancelTimer === undefined) this.#sampleSequence();
  }

  /**
   * Returns the time at which the lease started. Undefined if the log has recorded no gossip update
   * from this server since its last restart.
   */
  #leaseStartMs(): number | undefined {
    const { host, applyLoop } = this.#context;
    const { id, incarnation } = host.view().identity;
    const { nodes } = applyLoop.state.states[servicesSlot.name] as ServicesState;
    const nodeRecord = nodes.get(id);
    if (nodeRecord?.incarnation !== incarnation || nodeRecord.isLost) return undefined;
    // Find the last sample with a lower sequence number. The recorded gossip update was produced
    // after it, so its time is a safe lower bound for the start of the lease.
    const sample = this.#sequenceSamples.findLast(({ sequence }) => sequence < nodeRecord.sequence);
    const isSampleTrusted = sample !== undefined && sample.atMs >= host.view().clockTrustedSince;
    return isSampleTrusted ? sample.atMs : undefined;
  }

  /** Returns the time left on the lease. At 0, no service may run on this server. */
  remainingMs(): number {
    const { host, applyLoop } = this.#context;
    const { policy } = applyLoop.state.states[servicesSlot.name] as ServicesState;
    const leaseStartMs = this.#leaseStartMs() ?? Number.NEGATIVE_INFINITY;
    return Math.max(0, Math.floor(leaseStartMs + policy.fenceMs - host.now()));
  }

  #sampleSequence(): void {
    const { host, timers } = this.#context;
    if (this.#agentStatus !== undefined && host.now() - this.#reportedAtMs > agentTimeoutMs) {
      // Advertise no drivers, so that nothing new is placed here. Running instances may continue.
      const encodedStatus = encodeNodeStatus({ ...this.#agentStatus, drivers: [] });
      this.#agentStatus = undefined;
      host.dispatch({ type: 'note', note: encodedStatus });
    }
    this.#sequenceSamples.push({ sequence: host.view().ownSequence, atMs: host.now() });
    if (this.#sequenceSamples.length > 2 * samplesMax) this.#sequenceSamples.splice(0, samplesMax);
    this.#cancelTimer = timers.after(sampleIntervalMs, () => this.#sampleSequence());
  }
}
