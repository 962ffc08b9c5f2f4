import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';

/**
 * Turns the refusal of a query, watch or write that the server cannot decode into one for its feature
 * level. The client's encoder has made the same checks, so the server must run an older release.
 */
export function explainUnknownRequest(refused: Refused): Refused {
  if (refused.reason !== 'REFUSAL_INVALID') return refused;
  const detail = `the server does not know this request (${refused.detail}); upgrade all servers`;
  return { ...refused, reason: 'REFUSAL_LEVEL', detail };
}
