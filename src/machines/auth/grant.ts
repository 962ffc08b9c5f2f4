import type { Codec } from '../../common/codec/codec.ts';
import { enumeration, fields, text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { type Action, actionsByResource, type Resource } from '../contract/permission.ts';

/** The right to perform one action on a resource. */
export type Grant = {
  readonly resource: Resource;
  readonly action: Action;
  /** Limits the grant to the names that start with it. Empty means all. */
  readonly prefix: string;
};

export const prefixMaxBytes = 256;

export const grantCodec: Codec<Grant> = fields({
  resource: enumeration('keys', 'locks', 'journal', 'queues', 'services', 'cluster', 'machines'),
  action: enumeration(
    'read',
    'write',
    'submit',
    'work',
    'manage',
    'deploy',
    'monitor',
    'admin',
    'backup',
    'exec',
    'delete',
  ),
  prefix: text({ max: prefixMaxBytes }),
});

export const supportsPrefix = (resource: string): boolean =>
  ['keys', 'locks', 'journal', 'queues', 'machines'].includes(resource);

/** Returns the feature level that a server needs to decode the grants. */
export function getGrantsLevel(grants: readonly Grant[]): number {
  if (grants.some(({ action }) => action === 'delete')) return featureLevels.streamDeletion;
  if (grants.some(({ action }) => action === 'exec')) return featureLevels.serviceExec;
  if (grants.some(({ action }) => action === 'backup')) return featureLevels.backupGrant;
  return grants.some(({ resource }) => resource === 'machines') ? featureLevels.customMachines : 0;
}

/** Formats a grant as `RESOURCE:ACTION[:PREFIX]`. */
export const formatGrant = ({ resource, action, prefix }: Grant): string =>
  prefix === '' ? `${resource}:${action}` : `${resource}:${action}:${prefix}`;

/** Parses `RESOURCE:ACTION[:PREFIX]`. Returns an error message if the grant is invalid. */
export function parseGrant(source: string): Grant | string {
  const [resource = '', action = '', ...prefixParts] = source.split(':');
  const grant = { resource, action, prefix: prefixParts.join(':') };
  // Reject an empty prefix after the colon. With an unset shell variable, `keys:read:$PREFIX` would
  // otherwise grant access to all keys.
  const problem =
    prefixParts.length > 0 && grant.prefix === ''
      ? 'the prefix is empty; omit the last colon to cover every name'
      : findGrantProblem(grant);
  if (problem === undefined) return grant as Grant;
  return `invalid grant ${JSON.stringify(source)}: ${problem}`;
}

export function findGrantProblem(
  { resource, action, prefix }: Readonly<Record<keyof Grant, string>>,
  hasStreams = true,
): string | undefined {
  if (!Object.hasOwn(actionsByResource, resource)) {
    return `expected one of the resources ${Object.keys(actionsByResource).join(', ')}`;
  }
  const actions: readonly string[] = actionsByResource[resource as Resource];
  if (!actions.includes(action)) return `the actions on ${resource} are ${actions.join(', ')}`;
  const takesPrefix = resource === 'journal' ? hasStreams : supportsPrefix(resource);
  if (prefix !== '' && !takesPrefix) return `a grant on ${resource} takes no prefix`;
  if (prefix.startsWith('\0')) return 'names that start with byte 0 are reserved';
  if (!prefix.isWellFormed()) return 'the prefix contains an unpaired surrogate';
  if (Buffer.byteLength(prefix) <= prefixMaxBytes) return undefined;
  return `the prefix is longer than ${prefixMaxBytes} bytes`;
}

export const authNameRuleText =
  '1 to 64 letters, digits or the characters . _ @ -, starting with a letter or digit';

/** Whether the string is a valid name for a user or role. */
export const isAuthName = (name: string): boolean => /^[A-Za-z0-9][\w.@-]{0,63}$/.test(name);

/** Returns one grant per action, each covering the entire resource. */
export const grantAll = <Of extends Resource>(resource: Of, ...actions: Action<Of>[]): Grant[] =>
  actions.map(action => ({ resource, action, prefix: '' }));

const readerGrants = (
  ['keys', 'locks', 'journal', 'queues', 'services', 'machines'] as const
).flatMap(resource => grantAll(resource, 'read'));
const writerGrants = [
  ...readerGrants,
  ...(['keys', 'locks', 'journal', 'machines'] as const).flatMap(resource =>
    grantAll(resource, 'write'),
  ),
  ...grantAll('queues', 'submit', 'work', 'manage'),
];

/** The roles that always exist. Changing one requires a new feature level. */
export const builtInRoles: ReadonlyMap<string, readonly Grant[]> = new Map([
  ['admin', grantAll('cluster', 'admin')],
  ['monitor', grantAll('cluster', 'monitor')],
  ['reader', readerGrants],
  ['writer', writerGrants],
]);
