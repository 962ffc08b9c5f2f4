import type { Endpoint } from '../../common/addresses.ts';
import { knock } from '../grpc/tcp-probe.ts';

type HealWatchOptions = {
  readonly place: () => Endpoint;
  /** How long the link must be silent before probing starts. */
  readonly silentAfterMs: number;
  readonly healed: () => void;
  readonly knock?: typeof knock;
};

/**
 * Detects the end of a network partition with TCP probes. TCP retransmits after 0.2, 0.4, 0.8 s and
 * so on, and retries a connect after 1, 3 and 7 s, so servers would otherwise reconnect seconds
 * late. A peer that is only slow accepts every probe and is not reconnected.
 */
export class HealWatch {
  readonly #options: HealWatchOptions;
  readonly #timer: NodeJS.Timeout;
  #heardAtMs = performance.now();
  #isKnocking = false;
  #isCut = false;

  constructor(options: HealWatchOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.#look(), options.silentAfterMs / 2);
  }

  /** Records that a message arrived on the link. */
  heard(): void {
    this.#heardAtMs = performance.now();
    this.#isCut = false;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async #look(): Promise<void> {
    const { silentAfterMs, place, knock: tryIt = knock, healed } = this.#options;
    const heardAtMs = this.#heardAtMs;
    if (this.#isKnocking || performance.now() - heardAtMs < silentAfterMs) return;
    this.#isKnocking = true;
    const found = await tryIt(place(), silentAfterMs);
    this.#isKnocking = false;
    if (heardAtMs !== this.#heardAtMs) return;
    const isHealed = this.#isCut && found === 'open';
    this.#isCut = found === 'silent' || found === 'unreachable';
    if (isHealed) healed();
  }
}
