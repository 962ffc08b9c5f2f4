import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../../src/sdk/client.ts';

/** Health may lag behind the start and the end of a failure by this long. */
const healthLagMs = 5000;
const retryPauseMs = 500;

/** Collects what the campaign did and which rules were broken. */
export class Recorder {
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #startedAtMs = performance.now();
  /** The times at which a request for health was sent that returned GREEN. */
  readonly #greenAtMs: number[] = [];

  log(text: string): void {
    const seconds = Math.round((performance.now() - this.#startedAtMs) / 1000);
    process.stdout.write(`${String(seconds).padStart(4)} s  ${text}\n`);
  }

  count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  check(holds: boolean, violation: string): void {
    if (holds) return;
    this.violations.push(violation);
    this.log(`VIOLATION: ${violation}`);
  }

  recordHealth(health: string, askedAtMs: number): void {
    this.count(`health ${health}`);
    if (health === 'GREEN') this.#greenAtMs.push(askedAtMs);
  }

  /**
   * Calls until it succeeds, and checks that health was not GREEN while it kept failing. The SDK
   * retries by itself; a call that it gives up with an unknown outcome is passed to `onUnknown`.
   */
  async persist<Result>(
    name: string,
    call: () => Promise<Result>,
    onUnknown = (): void => undefined,
  ): Promise<Result> {
    const startedAtMs = performance.now();
    for (;;) {
      try {
        const result = await call();
        this.count(name);
        this.#checkHealthSince(startedAtMs, name);
        return result;
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        this.count(`failed with ${error.code}, ${error.outcome}`);
        this.check(error.code !== 'idempotencyFull', `${name}: ${error.message}`);
        if (error.outcome === 'unknown') onUnknown();
        await wait(retryPauseMs);
      }
    }
  }

  #checkHealthSince(startedAtMs: number, name: string): void {
    const [fromMs, toMs] = [startedAtMs + healthLagMs, performance.now() - healthLagMs];
    if (fromMs >= toMs) return;
    this.count('lasting failures');
    const seconds = Math.round((performance.now() - startedAtMs) / 1000);
    const wasGreen = this.#greenAtMs.some(atMs => atMs > fromMs && atMs < toMs);
    this.check(!wasGreen, `health was GREEN while ${name} failed for ${seconds} s`);
  }
}

/** Checks that each acknowledged call raises a number by exactly one. */
export class ExactCounter {
  value = 0;
  readonly #name: string;
  readonly #recorder: Recorder;

  constructor(name: string, recorder: Recorder) {
    this.#name = name;
    this.#recorder = recorder;
  }

  /** `call` increments the number and returns it. */
  async increment(call: () => Promise<number>): Promise<void> {
    let unknownCount = 0;
    const value = await this.#recorder.persist(this.#name, call, () => {
      unknownCount += 1;
    });
    const expected = this.value + 1;
    this.#recorder.check(value >= expected, `${this.#name} lost writes: ${value} < ${expected}`);
    this.#recorder.check(
      value <= expected + unknownCount,
      `${this.#name} repeated writes: ${value} > ${expected} + ${unknownCount} unknown`,
    );
    this.value = value;
  }
}
