import { formatCallKey } from '../../common/call-key.ts';
import type { Idempotency } from '../../machines/runtime/command.ts';
import type { Environment } from '../cluster/environment.ts';
import type { Random } from '../core/random.ts';

/** More than the simulated table holds. */
const slotCount = 7;
const hourMs = 3_600_000;

/**
 * Picks the key of an SDK write. It depends on the time, so that several clients send the same write,
 * as gateways do for an SDK that retries. Some keys are late copies or come from a wrong clock.
 */
export function pickSdkCall(
  random: Random,
  { checker, options }: Environment,
  kind: string,
): Idempotency {
  const periodMs = Math.ceil(options.timings.electionTimeoutMs / 2);
  const lateness = random.chance(0.3) ? 1 + random.below(4) : 0;
  const period = Math.floor(checker.stateChecker.latest.at.wallMs / periodMs);
  const sequence = Math.max(0, period - lateness);
  const skewMs = random.chance(0.05) ? hourMs : 0;
  const slot = String(random.below(slotCount)).padStart(36, '0');
  const key = formatCallKey({ slot, sequence, stampMs: sequence * periodMs + skewMs });
  return { key, fingerprint: kind };
}
