/** Spreads connections over a list of targets. */
export class RoundRobin<Target, Stream> {
  targets: readonly Target[] = [];
  readonly #dial: (target: Target) => Promise<Stream>;
  #nextIndex = 0;

  constructor(dial: (target: Target) => Promise<Stream>) {
    this.#dial = dial;
  }

  /** Connects to the next target, skipping those that fail. Returns undefined if all do. */
  async dialAny(): Promise<{ readonly target: Target; readonly stream: Stream } | undefined> {
    const { targets } = this;
    const firstIndex = this.#nextIndex % Math.max(1, targets.length);
    this.#nextIndex += 1;
    for (const target of [...targets.slice(firstIndex), ...targets.slice(0, firstIndex)]) {
      const stream = await this.#dial(target).catch(() => undefined);
      if (stream !== undefined) return { target, stream };
    }
    return undefined;
  }
}
