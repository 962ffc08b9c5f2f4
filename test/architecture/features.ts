/*
 * The boundary that lets the journal be read alone: the core imports no feature. Paths are relative
 * to `src`, and one that ends in a slash covers a folder.
 */

/** A feature's code is in the folders and files that have its name. */
export const featurePattern =
  /\/(jobs|bullmq|schedules|etcd|services|orchestrator|custom)(\/|\.ts$)/;

export const coreModules: readonly string[] = [
  ...['common', 'consensus', 'formats', 'storage', 'transport'],
  ...['machines', 'host', 'server', 'client', 'requests', 'gateway'],
];

/** The files that create the parts of a process, or list them. */
export const assemblers: readonly string[] = [
  'gateway/http/context.ts',
  'gateway/http/metrics/metrics.ts',
  'gateway/routes.ts',
  'gateway/run-gateway.ts',
  'gateway/run-locally.ts',
  'host/create-host.ts',
  'requests/feature-handlers.ts',
  'server/lifecycle/event-handlers.ts',
  'server/rpc/client-service.ts',
  'server/rpc/feature-handlers.ts',
  'server/run-server.ts',
  'server/validation/feature-handlers.ts',
];

/** The other files of the core that import a feature, each with its reason. */
export const exceptions: Readonly<Record<string, string>> = {
  'machines/runtime/': 'It decides how the operations of all machines are stored and applied.',
  'host/write-path.ts': 'Job claims and the effects of custom machines join the entry of a write.',
  'server/rpc/writes/put-entries.ts': "A worker's claims can travel in the message of a write.",
  'host/expiry.ts': "One tick carries all of the leader's limits, also that of the jobs.",
  'host/time/timekeeper.ts': 'A stall pauses log time if it threatens a job lease or node lease.',
  'host/core/table-conditions.ts': 'It reports every replicated table that nears its limit.',
  'server/lifecycle/limit-conditions.ts':
    'It reports every limit of a server, also that of claims.',
  'server/lifecycle/fitness-monitor.ts': "A cordoned node's server is less fit to lead.",
  'server/rpc/describe-server.ts': "A server's status includes the activity of its queues.",
  'server/rpc/change-members.ts': 'A member is drained of its service instances before it leaves.',
  'server/stateful-set/pod-reconciler.ts': 'A pod is drained in the same way.',
  'server/mirrors/sqlite-batch.ts': '`raft.db` has a table of jobs.',
  'server/mirrors/sqlite-mirror.ts': '`raft.db` has a table of jobs.',
  'server/mirrors/sqlite-thread.ts': '`raft.db` has a table of jobs.',
  'server/core/machine-code.ts': "The server's context describes the code of its custom machines.",
  'server/lifecycle/host-limits.ts': "The host's limits include the process for that code.",
  'server/core/request-times.ts': 'It times deployments through the phases of consensus.',
  'client/read/job-notes.ts': 'The reply to a query carries the notes of its jobs.',
  'client/watch/watch-routing.ts': 'Keys, the journal, jobs and services share one watch stream.',
  'gateway/http/metrics/service-metrics.ts': 'The health route and the metrics both read services.',
};
