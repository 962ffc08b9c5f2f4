export { auditRoutes } from './audit-routes.ts';
export { certificateRoutes } from './certificate-routes.ts';
export { roleRoutes } from './role-routes.ts';
export { tokenRoutes } from './token-routes.ts';
export { userRoutes } from './user-routes.ts';
