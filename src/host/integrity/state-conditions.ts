import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Comparison } from './compare-hashes.ts';

/** Returns the condition that follows from a server's latest comparison, if any. */
export function listStateConditions(
  server: string,
  comparison: Comparison | undefined,
): ConditionReport[] {
  if (comparison === undefined || comparison.type === 'agrees') return [];
  const { type, index, others, sections } = comparison;
  const place = `at log index ${index}${sections.length > 0 ? `, in ${sections.join(', ')}` : ''}`;
  const difference = `the state of ${server} differs from that of ${others.join(', ')} ${place}`;
  return type === 'diverged'
    ? [{ code: 'stateDiverged', cause: difference }]
    : [{ code: 'stateDisputed', cause: `${difference}, and no majority of the voters agrees` }];
}
