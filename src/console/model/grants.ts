/** A grant without its prefix, such as `keys:read`. */
export type Permission =
  | `${'keys' | 'locks' | 'journal'}:${'read' | 'write'}`
  | 'machines:read'
  | `queues:${'read' | 'submit' | 'manage'}`
  | `services:${'read' | 'deploy'}`
  | `cluster:${'monitor' | 'admin'}`;

/** Every grant on these resources includes `read`, and so does `queues:work`. */
const resourcesWithImpliedRead = new Set(['locks', 'services', 'machines']);

/**
 * Lists the name prefixes for which the grants give a permission; the empty prefix covers all
 * names. The console uses this only to choose what to offer. The servers enforce access.
 */
export function listPrefixes(grants: readonly string[], permission: Permission): string[] {
  if (grants.includes('cluster:admin')) return [''];
  const [resource = '', action] = permission.split(':');
  const prefixes = grants.flatMap(grant => {
    const [grantResource, grantAction, ...prefix] = grant.split(':');
    const isImplied =
      action === 'read' && (resourcesWithImpliedRead.has(resource) || grantAction === 'work');
    const matches = grantResource === resource && (isImplied || grantAction === action);
    return matches ? [prefix.join(':')] : [];
  });
  return prefixes.includes('') ? [''] : [...new Set(prefixes)];
}

/** Whether the grants give a permission on `name`, or by default on all names. */
export const isGranted = (grants: readonly string[], permission: Permission, name = ''): boolean =>
  listPrefixes(grants, permission).some(prefix => name.startsWith(prefix));
