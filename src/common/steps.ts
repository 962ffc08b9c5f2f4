/** A computation that yields wherever its caller may pause it to serve the event loop. */
export type Steps<Result> = Generator<void, Result, void>;

/** Runs all steps without a pause. */
export function runToEnd<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
