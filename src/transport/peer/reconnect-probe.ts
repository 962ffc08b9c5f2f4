import type { Endpoint } from '../../common/addresses.ts';
import { probeTcp } from '../grpc/tcp-probe.ts';

type ReconnectProbeOptions = {
  readonly address: () => Endpoint;
  /** How long a request must be unanswered before probing starts. */
  readonly silentAfterMs: number;
  readonly onHealed: () => void;
  readonly probe?: typeof probeTcp;
};

/** A peer that accepts probes is probed up to this many times less often. */
const backoffMax = 16;

/**
 * Detects the end of a network partition with TCP probes. TCP retransmits after 0.2, 0.4, 0.8 s and
 * so on, and retries a connect after 1, 3 and 7 s, so servers would otherwise reconnect seconds
 * late. A peer that is only slow accepts every probe and is not reconnected.
 */
export class ReconnectProbe {
  /** Whether the peer accepted the latest probe. */
  isAccepted = false;
  readonly #options: ReconnectProbeOptions;
  /** Set from an unanswered request until the next message. Each such period has its own timer. */
  #timer: NodeJS.Timeout | undefined;

  constructor(options: ReconnectProbeOptions) {
    this.#options = options;
  }

  /** Starts probing unless `stop` is called within `silentAfterMs`. Does nothing if started. */
  start(): void {
    if (this.#timer === undefined) this.#schedule(this.#options.silentAfterMs, false);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #schedule(delayMs: number, isPartitioned: boolean, backoff = 1): void {
    this.#timer = setTimeout(() => void this.#probe(isPartitioned, backoff), delayMs);
  }

  async #probe(wasPartitioned: boolean, lastBackoff: number): Promise<void> {
    const { silentAfterMs, address, probe = probeTcp, onHealed } = this.#options;
    const [timer, startedAtMs] = [this.#timer, performance.now()];
    const result = await probe(address(), silentAfterMs);
    if (timer !== this.#timer) return;
    this.isAccepted = result === 'open';
    // Node.js accepts one connection per iteration of its event loop. On a busy peer, frequent
    // probes would fill the accept queue, and the link's own connection would time out behind them.
    const backoff = result === 'open' ? Math.min(4 * lastBackoff, backoffMax) : 1;
    const delayMs = Math.max(0, startedAtMs + (backoff * silentAfterMs) / 2 - performance.now());
    this.#schedule(delayMs, result === 'silent' || result === 'unreachable', backoff);
    if (wasPartitioned && result === 'open') onHealed();
  }
}
