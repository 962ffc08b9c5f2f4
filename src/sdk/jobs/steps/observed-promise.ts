export type PromiseObserver = {
  /** Called for each new listener. */
  onAwaited(): void;
  /** Called with true before a listener gets the value, and with false once its `await` has resumed. */
  onResuming?(isResuming: boolean): void;
};

/** A promise that tells when it is awaited. A wait that is only created blocks nothing yet. */
export class ObservedPromise<Value> extends Promise<Value> {
  readonly #observer: PromiseObserver;

  constructor(source: Promise<Value>, observer: PromiseObserver) {
    super((resolve, reject) => source.then(resolve, reject));
    this.#observer = observer;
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
    const { onAwaited, onResuming } = this.#observer;
    onAwaited();
    if (!onResuming || !onFulfilled) return super.then(onFulfilled, onRejected);
    return super.then(value => {
      onResuming(true);
      try {
        return onFulfilled(value);
      } finally {
        // For an `await`, the listener has just queued the continuation, which therefore runs first.
        void Promise.resolve(false).then(onResuming);
      }
    }, onRejected);
  }
}
