export { deploymentRoutes } from './deployment-routes.ts';
export { serviceLogRoutes } from './log-routes.ts';
export { nodeRoutes } from './node-routes.ts';
export { placementRoutes } from './placement-routes.ts';
export { volumeRoutes } from './volume-routes.ts';
