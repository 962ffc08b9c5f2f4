import type { ServiceWork } from '../spec/unit-spec.ts';
import { takesConnection } from './tcp-check.ts';

type HealthRule = Pick<NonNullable<ServiceWork['health']>, 'intervalMs' | 'retries' | 'startMs'> & {
  /** Until it has been well once, it is looked at more often: others wait for it. */
  readonly eagerMs?: number;
};

const eagerUsuallyMs = 500;
/** Of a service without a check of its own. */
const usualRule: HealthRule = { intervalMs: 2000, retries: 2, startMs: 0, eagerMs: 100 };
const soundAfterMs = 1000;

/**
 * What is thought of a service whose health somebody looks at now and then: unwell is what was not
 * well for as long as its tries take.
 */
export class ServiceHealth {
  readonly #rule: HealthRule;
  readonly #look: () => Promise<string | undefined>;
  readonly #now: () => number;
  readonly #beganAtMs: number;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #isLooking = false;
  #wasWell = false;
  #failedSinceMs: number | undefined;
  #verdict: string | undefined;

  /** `look` resolves with '' when it is well, undefined when nobody can say, else what is wrong. */
  constructor(rule: HealthRule, look: () => Promise<string | undefined>, now: () => number) {
    this.#rule = rule;
    this.#look = look;
    this.#now = now;
    this.#beganAtMs = now();
  }

  /** Undefined while nothing can be said; else what is wrong, or ''. Looks when it is time. */
  async check(): Promise<string | undefined> {
    const { intervalMs, eagerMs = eagerUsuallyMs } = this.#rule;
    const everyMs = this.#wasWell ? intervalMs : Math.min(intervalMs, eagerMs);
    if (this.#isLooking || this.#now() - this.#lookedAtMs < everyMs) return this.#verdict;
    this.#isLooking = true;
    this.#lookedAtMs = this.#now();
    try {
      const problem = await this.#look();
      if (problem !== undefined) this.#learn(problem);
    } finally {
      this.#isLooking = false;
    }
    return this.#verdict;
  }

  #learn(problem: string): void {
    const { intervalMs, retries, startMs } = this.#rule;
    if (problem === '') {
      this.#wasWell = true;
      this.#failedSinceMs = undefined;
      this.#verdict = '';
      return;
    }
    this.#failedSinceMs ??= this.#lookedAtMs;
    const isLasting = this.#wasWell
      ? this.#lookedAtMs - this.#failedSinceMs >= (retries - 1) * intervalMs
      : this.#now() - this.#beganAtMs >= startMs + retries * intervalMs;
    if (isLasting) this.#verdict = problem;
  }
}

/**
 * Without a check of its own a service is well when it takes connections there, which have to last
 * for so long; or, where it has no address, when it has run for a second.
 */
export function usualHealth(
  address: string | undefined,
  lastsMs: number,
  now: () => number,
): ServiceHealth {
  const beganAtMs = now();
  const hasLasted = async (): Promise<string> =>
    now() - beganAtMs >= soundAfterMs ? '' : 'it has just begun';
  const isReached = address && (() => takesConnection(address, lastsMs));
  return new ServiceHealth(usualRule, isReached || hasLasted, now);
}
