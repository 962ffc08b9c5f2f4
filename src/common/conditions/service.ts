import type { ConditionDefinitions } from './definition.ts';

/** Services and the agents that run them. `/readyz` leaves out those of the check `services`. */
export const serviceConditions = {
  serviceDegraded: {
    check: 'services',
    severity: 'warning',
    summary:
      'A service has fewer healthy replicas than wanted, or a port on which no server listens',
    remedy:
      '"gossip-raft service show" gives the cause, and "gossip-raft service logs" the output.',
  },
  serviceCrashing: {
    check: 'services',
    severity: 'warning',
    summary: 'An instance of a service has failed three times in a row',
    remedy:
      '"gossip-raft service show" gives its exit code and last output. Deploy a fix, or roll back. The condition ends once it has been healthy for a minute.',
  },
  serviceUnplaced: {
    check: 'services',
    severity: 'warning',
    summary: 'No server can run an instance of a service',
    remedy:
      '"gossip-raft service show" gives the reason for each server. Start or uncordon a server, or relax the constraints and reservations.',
  },
  driverUnusable: {
    check: 'services',
    severity: 'warning',
    summary: 'A server cannot use a driver that its configuration enables',
    remedy: '"gossip-raft doctor" gives the reason. Start the engine, or grant access to it.',
  },
  agentDown: {
    check: 'services',
    severity: 'error',
    summary: 'The agent of a server has failed to start three times in a row',
    remedy: "The server's stderr has the agent's error.",
  },
  updatePaused: {
    check: 'configuration',
    severity: 'warning',
    isAdvisory: true,
    summary: 'The update of a deployment has failed and is paused',
    remedy:
      '"gossip-raft service show" gives the cause, and the server log names the deployment. Deploy a fix, or deploy the same file to try again. A rollback restores the release before the current one.',
  },
} as const satisfies ConditionDefinitions;
