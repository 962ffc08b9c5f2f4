import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import { describeTlsError } from '../../security/tls-errors.ts';
import { openTunnel, type TunnelAgent } from '../proxy/dial.ts';
import { ThrottledWarnings } from '../proxy/throttled-warnings.ts';
import { type Announcement, announcementSchema } from './routes.ts';

/** The tunnel target at which an agent streams its containers, as one JSON array per line. */
export const announcementsTarget = 'containers:1';
/** An agent repeats its list this often, so that the receiver notices a dead connection. */
export const announceIntervalMs = 5000;
const reconnectDelayMs = 250;
/** Agents are briefly unreachable whenever they restart. */
const warnAfterMs = 10_000;

/** Follows the containers of another node. The last list stays valid while it is unreachable. */
export class RemoteContainers {
  /** The node's agent, whose address changes when it restarts. */
  agent: TunnelAgent;
  /** Undefined until the first attempt to connect has succeeded or failed. */
  containers: readonly Announcement[] | undefined;
  readonly #onChange: () => void;
  readonly #closed = new AbortController();
  #lastContactAtMs = performance.now();

  constructor(agent: TunnelAgent, onChange: () => void) {
    this.agent = agent;
    this.#onChange = onChange;
    this.#follow().catch(() => undefined);
  }

  close(): void {
    this.#closed.abort();
  }

  async #follow(): Promise<void> {
    const warnings = new ThrottledWarnings();
    for (;;) {
      await this.#receive().catch((error: Error) => {
        if (performance.now() - this.#lastContactAtMs < warnAfterMs) return;
        const { node, address } = this.agent;
        const remedy = 'check that the server runs, and open workloads.agentPort in its firewall';
        const reason = describeTlsError(error) ?? `${error.message}; ${remedy}`;
        warnings.warn(`services cannot reach those on ${node} (${address})`, reason);
      });
      if (this.containers === undefined) this.#update([]);
      await wait(reconnectDelayMs, undefined, { signal: this.#closed.signal });
    }
  }

  async #receive(): Promise<void> {
    const socket = await openTunnel(announcementsTarget, this.agent);
    socket.on('error', () => undefined);
    socket.setTimeout(3 * announceIntervalMs, () => socket.destroy(new Error('no response')));
    try {
      for await (const line of createInterface({ input: socket, signal: this.#closed.signal })) {
        this.#lastContactAtMs = performance.now();
        this.#update(announcementSchema.array().parse(JSON.parse(line)));
      }
    } finally {
      socket.destroy();
    }
  }

  #update(containers: readonly Announcement[]): void {
    this.containers = containers;
    this.#onChange();
  }
}
