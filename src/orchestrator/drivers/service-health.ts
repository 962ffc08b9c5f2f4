import type { ServiceWork } from '../spec/unit-spec.ts';
import { takesConnection } from './tcp-check.ts';

type HealthRule = Pick<NonNullable<ServiceWork['health']>, 'intervalMs' | 'retries' | 'startMs'> & {
  /** A shorter probe interval used until the first success, because dependents are waiting. */
  readonly eagerMs?: number;
};

const eagerUsuallyMs = 500;
/** Applies to services that define no health check. */
const usualRule: HealthRule = { intervalMs: 2000, retries: 2, startMs: 0, eagerMs: 100 };
const soundAfterMs = 1000;

/**
 * Tracks a service's health from periodic probes. The service becomes unhealthy once probes have
 * kept failing for as long as the configured retries take.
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

  /** `probe` resolves with '' if healthy, undefined if unknown, or else the failure reason. */
  constructor(rule: HealthRule, look: () => Promise<string | undefined>, now: () => number) {
    this.#rule = rule;
    this.#look = look;
    this.#now = now;
    this.#beganAtMs = now();
  }

  /**
   * Probes if one is due. Returns '' if healthy, undefined if unknown, or else the failure reason.
   */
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
 * Creates the default health check. A service is healthy if it accepts a TCP connection that stays
 * open for `holdMs` or, if it has no address, once it has run for one second.
 */
export function usualHealth(
  address: string | undefined,
  lastsMs: number,
  now: () => number,
): ServiceHealth {
  const beganAtMs = now();
  const hasLasted = async (): Promise<string> =>
    now() - beganAtMs >= soundAfterMs ? '' : 'the service has only just started';
  const isReached = address && (() => takesConnection(address, lastsMs));
  return new ServiceHealth(usualRule, isReached || hasLasted, now);
}
