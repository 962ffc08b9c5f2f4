import { decodeUtf8, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Unit } from '../../../machines/services/unit.ts';
import { failureActions, updateOrders } from '../../../machines/services/updates/policy.ts';
import type { Random } from '../../core/random.ts';

/** Returns the unit with random update policies. */
export function withRandomPolicies(random: Random, unit: Unit, ttlMs: number): Unit {
  const randomPolicy = () => ({
    parallelism: random.pick([undefined, 0, 1, 2]),
    delayMs: random.pick([0, 0, Math.ceil(2 * ttlMs)]),
    monitorMs: random.pick([undefined, 0, Math.ceil(ttlMs), 20_000]),
    failuresMaxMille: random.pick([0, 0, 500]),
    failureAction: random.pick([...failureActions, 'rollback']),
  });
  const content = decodeUtf8(unit.content);
  const spec = {
    ...(content.startsWith('{') ? JSON.parse(content) : { label: content }),
    updateConfig: randomPolicy(),
    rollbackConfig: { ...randomPolicy(), order: random.pick([undefined, ...updateOrders]) },
  };
  return { ...unit, content: encodeUtf8(JSON.stringify(spec)) };
}
