import { parseUdpAddress } from '../../machines/services/instance.ts';
import type { ServiceSpec } from '../spec/unit-spec.ts';
import { probeAny } from './tcp-check.ts';

type HealthPolicy = Pick<
  NonNullable<ServiceSpec['health']>,
  'intervalMs' | 'retries' | 'startMs'
> & {
  /** The probe interval until the first success. Keep it short, because dependent services wait. */
  readonly startIntervalMs?: number;
};

const defaultStartIntervalMs = 500;
/** Applies to services that define no health check. */
const defaultHealthPolicy: HealthPolicy = {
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
  #lastProbeAtMs = Number.NEGATIVE_INFINITY;
  #isProbing = false;
  #hasBeenHealthy = false;
  #failedSinceMs: number | undefined;
  #failureCount = 0;
  /** Whether one of the consecutive failures took longer than the interval. */
  #hasSlowFailure = false;
  #lastResult: string | undefined;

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
    const currentIntervalMs = this.#hasBeenHealthy
      ? intervalMs
      : Math.min(intervalMs, startIntervalMs);
    if (this.#isProbing || this.#now() - this.#lastProbeAtMs < currentIntervalMs)
      return this.#lastResult;
    this.#isProbing = true;
    this.#lastProbeAtMs = this.#now();
    try {
      const problem = await this.#probe();
      if (problem !== undefined) this.#recordProbeResult(problem);
    } finally {
      this.#isProbing = false;
    }
    return this.#lastResult;
  }

  #recordProbeResult(problem: string): void {
    const { intervalMs, retries, startMs } = this.#policy;
    if (problem === '') {
      this.#hasBeenHealthy = true;
      this.#failedSinceMs = undefined;
      this.#failureCount = 0;
      this.#hasSlowFailure = false;
      this.#lastResult = '';
      return;
    }
    this.#failedSinceMs ??= this.#lastProbeAtMs;
    this.#failureCount += 1;
    this.#hasSlowFailure ||= this.#now() - this.#lastProbeAtMs > intervalMs;
    // A probe that hangs for several intervals is still one failure.
    if (this.#hasSlowFailure && this.#failureCount < retries) return;
    const isFailurePersistent = this.#hasBeenHealthy
      ? this.#lastProbeAtMs - this.#failedSinceMs >= (retries - 1) * intervalMs
      : this.#now() - this.#startedAtMs >= startMs + retries * intervalMs;
    if (isFailurePersistent) this.#lastResult = problem;
  }
}

/**
 * Creates the default health check. A service is healthy if it accepts a TCP connection that stays
 * open for `holdMs` on any address or, if it has none, once it has run for one second.
 */
export function createDefaultHealth(
  addresses: readonly { readonly address: string }[],
  holdMs: number,
  now: () => number,
): ServiceHealth {
  const startedAtMs = now();
  const uptimeProbe = async (): Promise<string> =>
    now() - startedAtMs >= minUptimeMs ? '' : 'the service has only just started';
  const tcpAddresses = addresses.filter(({ address }) => parseUdpAddress(address) === undefined);
  const probe = tcpAddresses.length === 0 ? uptimeProbe : () => probeAny(tcpAddresses, holdMs);
  return new ServiceHealth(defaultHealthPolicy, probe, now);
}
