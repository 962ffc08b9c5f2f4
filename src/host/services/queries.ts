import { getState } from '../../machines/contract/draft.ts';
import { listAssignments } from '../../machines/services/queries.ts';
import { servicesSlot } from '../../machines/services/state.ts';
import type { HostContext } from '../core/host-context.ts';
import type { QueryHandlers } from '../core/query-handlers.ts';
import type { NodeLease } from './node-lease.ts';
import type { NodeMonitor } from './node-monitor.ts';

export const createServiceQueries = (
  { applyLoop, host }: HostContext,
  nodeLease: NodeLease,
  nodeMonitor: NodeMonitor,
): QueryHandlers => ({
  'services.duties': {
    // The instances and the lease to run them are read together, so that a newer lease cannot keep
    // an instance running that has since been reassigned.
    start({ node, standing: status }) {
      const state = getState(applyLoop.state.states, servicesSlot);
      const isLocalNode = host.view().identity.id === node;
      if (isLocalNode) nodeLease.reportStatus(status);
      const assignments = {
        duties: isLocalNode ? listAssignments(state, node, applyLoop.state.level) : [],
        leaseMs: isLocalNode ? nodeLease.remainingMs() : 0,
        changes: state.changes,
      };
      return () => assignments;
    },
  },
  'services.ballot': {
    // This query exists to force a heartbeat to a quorum: the replies carry each member's load.
    consistency: 'quorum',
    start: () => () => nodeMonitor.renewNow().then(() => ({})),
  },
});
