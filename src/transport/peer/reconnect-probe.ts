import type { Endpoint } from '../../common/addresses.ts';
import { knock } from '../grpc/tcp-probe.ts';

type HealWatchOptions = {
  readonly place: () => Endpoint;
  /** A link on which nothing has come for so long may be cut. */
  readonly silentAfterMs: number;
  readonly healed: () => void;
  readonly knock?: typeof knock;
};

/**
 * Notices that a link that was cut is whole again. TCP repeats what was lost after 0.2, 0.4, 0.8 s
 * and so on, and asks for a new connection after 1, 3 and 7 s: servers would find each other again
 * only seconds after they could. Whoever is merely slow is not disturbed: its machine answers.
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

  /** Something has come over the link. */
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
