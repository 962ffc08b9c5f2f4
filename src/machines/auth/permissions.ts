import { needs, type Permission } from '../contract/permission.ts';

/*
 * These permissions require credentials in every security mode. Otherwise an anonymous caller could
 * create an admin user that is still valid after the cluster has been secured.
 */

export const needsAdmin = (): Permission => needs.identified(needs.admin());
export const needsServer = (): Permission => needs.identified(needs.server());
export const needsAdminOrServer = (): Permission => needs.identified(needs.adminOrServer());
