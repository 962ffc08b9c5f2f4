/** A promise that tells when it is awaited. A wait that is only created blocks nothing yet. */
export class ObservedPromise<Value> extends Promise<Value> {
  readonly #onAwaited: () => void;

  constructor(source: Promise<Value>, onAwaited: () => void) {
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
    this.#onAwaited();
    return super.then(onFulfilled, onRejected);
  }
}
