export { keyRoutes } from './key-routes.ts';
export { leaseRoutes } from './lease-routes.ts';
export { lockQueryRoutes } from './lock-query-routes.ts';
export { lockRoutes } from './lock-routes.ts';
export { keyRangeRoutes } from './range-routes.ts';
export { watchRoutes } from './watch-routes.ts';
