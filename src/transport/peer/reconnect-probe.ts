import type { Endpoint } from '../../common/addresses.ts';
import { probeTcp } from '../grpc/tcp-probe.ts';

type ReconnectProbeOptions = {
  readonly address: () => Endpoint;
  /** How long a request must be unanswered before probing starts. */
  readonly silentAfterMs: number;
  readonly onHealed: () => void;
  readonly probe?: typeof probeTcp;
};

/**
 * Detects the end of a network partition with TCP probes. TCP retransmits after 0.2, 0.4, 0.8 s and
 * so on, and retries a connect after 1, 3 and 7 s, so servers would otherwise reconnect seconds
 * late. A peer that is only slow accepts every probe and is not reconnected.
 */
export class ReconnectProbe {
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

  #schedule(delayMs: number, isPartitioned: boolean): void {
    this.#timer = setTimeout(() => void this.#probe(isPartitioned), delayMs);
  }

  async #probe(wasPartitioned: boolean): Promise<void> {
    const { silentAfterMs, address, probe = probeTcp, onHealed } = this.#options;
    const [timer, startedAtMs] = [this.#timer, performance.now()];
    const result = await probe(address(), silentAfterMs);
    if (timer !== this.#timer) return;
    const delayMs = Math.max(0, startedAtMs + silentAfterMs / 2 - performance.now());
    this.#schedule(delayMs, result === 'silent' || result === 'unreachable');
    if (wasPartitioned && result === 'open') onHealed();
  }
}
