export { backupRoutes } from './backup-routes.ts';
export { diagnosticsRoutes } from './diagnostics-routes.ts';
export { endpointRoutes } from './endpoint-routes.ts';
export { healthRoutes } from './health-routes.ts';
export { memberRoutes } from './member-routes.ts';
export { snapshotRoutes } from './snapshot-routes.ts';
export { clusterRoutes } from './status-routes.ts';
