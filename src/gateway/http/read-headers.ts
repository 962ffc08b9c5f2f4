import type { ReadView } from '../../client/read/query.ts';
import type { Exchange } from './exchange.ts';

/** Sets the headers that report which server served a read and how fresh it is. */
export function setReadHeaders(ctx: Exchange, view: ReadView): void {
  ctx.set('X-Raft-Consistency', view.consistency);
  ctx.set('X-Raft-Server', view.server);
  ctx.set('X-Raft-Term', String(view.term));
  ctx.set('X-Raft-Index', String(view.appliedIndex));
  if (view.leaseRemainingMs !== undefined) {
    ctx.set('X-Raft-Lease-Remaining-Ms', String(Math.round(view.leaseRemainingMs)));
  }
  if (view.staleMs !== undefined) ctx.set('X-Raft-Stale-Ms', String(Math.round(view.staleMs)));
}
