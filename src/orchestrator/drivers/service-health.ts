import type { ServiceSpec } from '../spec/unit-spec.ts';
import { probeTcp } from './tcp-check.ts';

type HealthPolicy = Pick<
  NonNullable<ServiceSpec['health']>,
  'intervalMs' | 'retries' | 'startMs'
> & {
  /** The probe interval until the first success. Keep it short, because dependent services wait. */
  readonly startIntervalMs?: number;
};

const defaultStartIntervalMs = 500;
/** Applies to services that define no health check. */
const defaultPolicy: HealthPolicy = {
  intervalMs: 2000,
  retries: 2,
  startMs: 0,
  startIntervalMs: 100,
};
const minUptimeMs = 1000;

/**
 * Tracks a service's health from periodic probes. The service becomes unhealthy once probes have
 * kept failing for as long as the configured retries take.
 */
export class ServiceHealth {
  readonly #policy: HealthPolicy;
  readonly #probe: () => Promise<string | undefined>;
  readonly #now: () => number;
  readonly #startedAtMs: number;
  #probedAtMs = Number.NEGATIVE_INFINITY;
  #isProbing = false;
  #wasHealthy = false;
  #failedSinceMs: number | undefined;
  #result: string | undefined;

  /** `probe` resolves with '' if healthy, undefined if unknown, or else the failure reason. */
  constructor(policy: HealthPolicy, probe: () => Promise<string | undefined>, now: () => number) {
    this.#policy = policy;
    this.#probe = probe;
    this.#now = now;
    this.#startedAtMs = now();
  }

  /**
   * Runs the health probe if it is due. Returns '' if the service is healthy, undefined if its
   * health is unknown, or else the failure reason.
   */
  async check(): Promise<string | undefined> {
    const { intervalMs, startIntervalMs = defaultStartIntervalMs } = this.#policy;
    const currentIntervalMs = this.#wasHealthy ? intervalMs : Math.min(intervalMs, startIntervalMs);
    if (this.#isProbing || this.#now() - this.#probedAtMs < currentIntervalMs) return this.#result;
    this.#isProbing = true;
    this.#probedAtMs = this.#now();
    try {
      const problem = await this.#probe();
      if (problem !== undefined) this.#record(problem);
    } finally {
      this.#isProbing = false;
    }
    return this.#result;
  }

  #record(problem: string): void {
    const { intervalMs, retries, startMs } = this.#policy;
    if (problem === '') {
      this.#wasHealthy = true;
      this.#failedSinceMs = undefined;
      this.#result = '';
      return;
    }
    this.#failedSinceMs ??= this.#probedAtMs;
    const isPersistent = this.#wasHealthy
      ? this.#probedAtMs - this.#failedSinceMs >= (retries - 1) * intervalMs
      : this.#now() - this.#startedAtMs >= startMs + retries * intervalMs;
    if (isPersistent) this.#result = problem;
  }
}

/**
 * Creates the default health check. A service is healthy if it accepts a TCP connection that stays
 * open for `holdMs` or, if it has no address, once it has run for one second.
 */
export function createDefaultHealth(
  address: string | undefined,
  holdMs: number,
  now: () => number,
): ServiceHealth {
  const startedAtMs = now();
  const uptimeProbe = async (): Promise<string> =>
    now() - startedAtMs >= minUptimeMs ? '' : 'the service has only just started';
  const tcpProbe = address && (() => probeTcp(address, holdMs));
  return new ServiceHealth(defaultPolicy, tcpProbe || uptimeProbe, now);
}
