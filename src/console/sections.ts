import type { Permission } from './model/grants.ts';
import { securityMode } from './state/environment.ts';
import type { Access } from './state/session.ts';

type Tab = {
  readonly path: string;
  readonly label: string;
  /** Whether the page has something to show to the caller. */
  readonly isUseful: (access: Access) => boolean;
};
export type Section = {
  readonly path: string;
  readonly label: string;
  readonly tabs: readonly Tab[];
};

/** Defines a section. Its first tab has the section's path, and the others lie below it. */
function defineSection(label: string, tabs: Readonly<Record<string, Tab['isUseful']>>): Section {
  const path = `/${label.toLowerCase()}`;
  return {
    path,
    label,
    tabs: Object.entries(tabs).map(([tab, isUseful], index) => ({
      label: tab,
      path: index === 0 ? path : `${path}/${tab.toLowerCase()}`,
      isUseful,
    })),
  };
}

/** Every grant on a queue allows reading its counts. */
export const queueCountPermissions = [
  'cluster:monitor',
  'queues:read',
  'queues:submit',
  'queues:manage',
] as const;

const onSome =
  (...permissions: readonly Permission[]) =>
  (access: Access): boolean =>
    permissions.some(permission => access.prefixes(permission).length > 0);

export const canListConsumers = (access: Access): boolean =>
  access.can('locks:read', 'consumers:') || access.can('cluster:monitor');

export const sections: readonly Section[] = [
  defineSection('Cluster', { Cluster: onSome('cluster:monitor') }),
  defineSection('Data', {
    Keys: onSome('keys:read'),
    Leases: access => access.can('keys:read'),
    Locks: onSome('locks:read'),
    Machines: onSome('machines:read'),
  }),
  defineSection('Journal', {
    Entries: onSome('journal:read'),
    Streams: onSome('journal:read', 'cluster:monitor'),
    Consumers: canListConsumers,
  }),
  defineSection('Queues', {
    Jobs: onSome(...queueCountPermissions),
    Schedules: onSome('queues:read'),
    Workers: access => access.can('queues:read') || access.can('cluster:monitor'),
  }),
  defineSection('Services', {
    Deployments: onSome('services:read'),
    Volumes: onSome('services:read'),
    Nodes: onSome('services:read'),
    Placements: onSome('services:read'),
  }),
  ...(securityMode === 'off' ? [] : [defineSection('Tokens', { Tokens: onSome('cluster:admin') })]),
];

/** Returns the path of the first page of these sections that the caller may see. */
export const findFirstPage = (access: Access, among = sections): string | undefined =>
  among.flatMap(({ tabs }) => tabs).find(({ isUseful }) => isUseful(access))?.path;
