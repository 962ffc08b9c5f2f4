/* All route groups. They are registered in the alphabetical order of their export names. */

export { auditRoutes } from './auth/audit-routes.ts';
export { roleRoutes } from './auth/role-routes.ts';
export { tokenRoutes } from './auth/token-routes.ts';
export { userRoutes } from './auth/user-routes.ts';
export { healthRoutes } from './cluster/health-routes.ts';
export { memberRoutes } from './cluster/member-routes.ts';
export { clusterRoutes } from './cluster/status-routes.ts';
export { machineRoutes } from './custom/routes.ts';
export { jobRoutes } from './jobs/job-routes.ts';
export { jobQueueRoutes } from './jobs/queue-routes.ts';
export { scheduleRoutes } from './jobs/schedule-routes.ts';
export { submitRoutes } from './jobs/submit-routes.ts';
export { jobWorkRoutes } from './jobs/worker-routes.ts';
export { entriesRoutes } from './journal/entry-routes.ts';
export { putRoutes } from './journal/put-routes.ts';
export { keyRoutes } from './kv/key-routes.ts';
export { leaseRoutes } from './kv/lease-routes.ts';
export { lockQueryRoutes } from './kv/lock-query-routes.ts';
export { lockRoutes } from './kv/lock-routes.ts';
export { keyRangeRoutes } from './kv/range-routes.ts';
export { watchRoutes } from './kv/watch-routes.ts';
export { deploymentRoutes } from './services/deployment-routes.ts';
export { serviceLogRoutes } from './services/log-routes.ts';
export { nodeRoutes } from './services/node-routes.ts';
export { placementRoutes } from './services/placement-routes.ts';
export { transactionRoutes } from './txn/routes.ts';
