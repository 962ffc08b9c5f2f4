/** Called for each new listener. It may return a function to run just before that listener gets the value. */
export type OnAwaited = () => (() => void) | undefined;

/** A promise that tells when it is awaited. A wait that is only created blocks nothing yet. */
export class ObservedPromise<Value> extends Promise<Value> {
  readonly #onAwaited: OnAwaited;

  constructor(source: Promise<Value>, onAwaited: OnAwaited) {
    super((resolve, reject) => source.then(resolve, reject));
    this.#onAwaited = onAwaited;
    // The step stores its failure, so an unawaited step must not cause an unhandled rejection.
    super.then(undefined, () => undefined);
  }

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: It overrides the method of Promise.
  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    const onValue = this.#onAwaited();
    if (onValue === undefined) return super.then(onFulfilled, onRejected);
    const relayed = super.then(value => {
      onValue();
      return value;
    });
    return relayed.then(onFulfilled, onRejected);
  }
}
