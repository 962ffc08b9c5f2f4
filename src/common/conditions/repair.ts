import type { ConditionDefinitions } from './definition.ts';

/** The repair of a server whose state has diverged. */
export const repairConditions = {
  repairRunning: {
    check: 'state',
    severity: 'warning',
    summary: "A server is replacing its diverged state with the majority's and serves no reads",
    remedy:
      'Wait for the repair to finish. Then check the memory and disk of the server, and keep the ' +
      'directory diverged-INDEX in its data directory for a bug report.',
  },
  repairStuck: {
    check: 'state',
    severity: 'error',
    summary: 'A server cannot repair its diverged state and serves no reads',
    remedy:
      'Start all voters and check their disk space and logs. If the state keeps diverging, check ' +
      "the server's memory, or replace its hardware.",
  },
} as const satisfies ConditionDefinitions;
