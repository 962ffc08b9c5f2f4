export { jobRoutes } from './job-routes.ts';
export { jobLogRoutes } from './log-routes.ts';
export { jobOverviewRoutes } from './overview-routes.ts';
export { jobQueueRoutes } from './queue-routes.ts';
export { jobRemovalRoutes } from './removal-routes.ts';
export { scheduleRoutes } from './schedule-routes.ts';
export { submitRoutes } from './submit-routes.ts';
export { jobWorkRoutes } from './worker-routes.ts';
