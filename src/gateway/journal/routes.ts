export { entriesRoutes } from './entry-routes.ts';
export { putRoutes } from './put-routes.ts';
export { tailRoutes } from './tail-routes.ts';
export { trimRoutes } from './trim-routes.ts';
