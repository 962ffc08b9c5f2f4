import type { Endpoint } from '../../common/addresses.ts';
import { probeTcp } from '../grpc/tcp-probe.ts';

type ReconnectProbeOptions = {
  readonly address: () => Endpoint;
  /** How long the link must be silent before probing starts. */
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
  readonly #timer: NodeJS.Timeout;
  #lastMessageAtMs = performance.now();
  #isProbing = false;
  #isPartitioned = false;

  constructor(options: ReconnectProbeOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.#probeIfSilent(), options.silentAfterMs / 2);
  }

  /** Records that a message arrived on the link. */
  recordActivity(): void {
    this.#lastMessageAtMs = performance.now();
    this.#isPartitioned = false;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async #probeIfSilent(): Promise<void> {
    const { silentAfterMs, address, probe = probeTcp, onHealed } = this.#options;
    const lastMessageAtMs = this.#lastMessageAtMs;
    if (this.#isProbing || performance.now() - lastMessageAtMs < silentAfterMs) return;
    this.#isProbing = true;
    const result = await probe(address(), silentAfterMs);
    this.#isProbing = false;
    if (lastMessageAtMs !== this.#lastMessageAtMs) return;
    const isHealed = this.#isPartitioned && result === 'open';
    this.#isPartitioned = result === 'silent' || result === 'unreachable';
    if (isHealed) onHealed();
  }
}
