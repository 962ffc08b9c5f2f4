import type { TransactCommand } from '../../machines/runtime/command.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { ServerContext } from '../core/server-context.ts';
import { jobResultHandlers } from './jobs/job-notes.ts';
import type { ResultHandlers } from './reads/result-handlers.ts';
import { refuseDisallowed } from './services/allow-lists.ts';
import { serviceResultHandlers } from './services/query-results.ts';

/* What the features add to the RPCs for writes and queries. */

export const resultHandlers: ResultHandlers = { ...jobResultHandlers, ...serviceResultHandlers };

/** A follower's state may be outdated, and it refuses the request anyway. */
export const checkFeatureWrites = (
  { host, applyLoop }: ServerContext,
  commands: readonly TransactCommand[],
): Refused | undefined =>
  host.view().role === 'leader' ? refuseDisallowed(applyLoop.state.states, commands) : undefined;
