import type { ByteString } from '../../common/codec/byte-string.ts';

/** The resources that a role can grant access to, and the actions on each. */
export const actionsByResource = {
  keys: ['read', 'write'],
  locks: ['read', 'write'],
  journal: ['read', 'write', 'delete'],
  queues: ['read', 'submit', 'work', 'manage'],
  services: ['read', 'deploy', 'exec'],
  cluster: ['monitor', 'backup', 'admin'],
  machines: ['read', 'write'],
} as const;

export type Resource = keyof typeof actionsByResource;
export type Action<Of extends Resource = Resource> = (typeof actionsByResource)[Of][number];

/**
 * The rights that a request requires; build one with `needs`. Permissions of operations and
 * conditions are checked during apply, so changing one requires a new feature level.
 */
export type Permission =
  | { readonly type: 'public' | 'authenticated' | 'server' }
  | {
      readonly type: 'grant';
      readonly resource: Resource;
      readonly action: Action;
      /**
       * The key, lock or queue name that the grant must cover. '' requires a grant on all names;
       * undefined accepts a grant on any name.
       */
      readonly name: string | undefined;
      /** Omits `name` from the error message, which would reveal a name the caller never sent. */
      readonly isNameHidden?: true;
      /** A grant of any action on the resource suffices. */
      readonly acceptsAnyAction?: true;
    }
  | {
      readonly type: 'range';
      readonly action: Action<'keys'>;
      readonly start: ByteString;
      readonly end: ByteString;
    }
  | { readonly type: 'lease'; readonly action: Action<'keys'>; readonly lease: number }
  | { readonly type: 'ownToken'; readonly id: string }
  | { readonly type: 'identified'; readonly permission: Permission }
  | { readonly type: 'lookedUp'; readonly sufficient: Permission; lookUp(): Permission }
  | { readonly type: 'all' | 'any'; readonly permissions: readonly Permission[] };

const needsGrant = <Of extends Resource>(
  resource: Of,
  action: Action<Of>,
  name: string | undefined,
): Permission => ({ type: 'grant', resource, action, name });
const needsAll = (permissions: readonly Permission[]): Permission => ({ type: 'all', permissions });
const needsAny = (permissions: readonly Permission[]): Permission => ({ type: 'any', permissions });
const needsClusterAdmin = (): Permission => needsGrant('cluster', 'admin', '');
const needsServerCertificate = (): Permission => ({ type: 'server' });

/** Builders for permissions. An admin has every permission except `server`. */
export const needs = {
  all: needsAll,
  any: needsAny,
  admin: needsClusterAdmin,
  /** Requires a server's certificate. */
  server: needsServerCertificate,
  adminOrServer: (): Permission => needsAny([needsClusterAdmin(), needsServerCertificate()]),
  public: (): Permission => ({ type: 'public' }),
  /** Requires a valid token or certificate. */
  authenticated: (): Permission => ({ type: 'authenticated' }),
  /**
   * Requires `permission`, and rejects anonymous callers even in the security modes that otherwise
   * admit them.
   */
  identified: (permission: Permission): Permission => ({ type: 'identified', permission }),
  /**
   * Requires the result of `lookUp`, which takes long. It runs only for a caller who lacks
   * `sufficient`, which must imply any such result.
   */
  lookedUp: (sufficient: Permission, lookUp: () => Permission): Permission => ({
    type: 'lookedUp',
    sufficient,
    lookUp,
  }),
  ownToken: (id: string): Permission => ({ type: 'ownToken', id }),
  monitor: (): Permission => needsGrant('cluster', 'monitor', ''),
  backup: (): Permission => needsGrant('cluster', 'backup', ''),
  readJournal: (): Permission => needsGrant('journal', 'read', ''),
  writeJournal: (): Permission => needsGrant('journal', 'write', ''),
  /** Requires a grant on the streams whose names start with `name`, or if it is undefined, on any. */
  stream: (action: Action<'journal'>, name: string | undefined): Permission =>
    needsGrant('journal', action, name),
  readServices: (): Permission => needsGrant('services', 'read', ''),
  deployServices: (): Permission => needsGrant('services', 'deploy', ''),
  execInServices: (): Permission => needsGrant('services', 'exec', ''),
  /**
   * Requires grants that together cover the key range `[start, end)`. An empty bound means
   * unbounded.
   */
  range: (action: Action<'keys'>, start: ByteString, end: ByteString): Permission => ({
    type: 'range',
    action,
    start,
    end,
  }),
  /** Requires a grant on every key that starts with `prefix`. */
  keyPrefix: (action: Action<'keys'>, prefix: string): Permission =>
    needsGrant('keys', action, prefix),
  /** Requires a grant on the named lock, or on all locks if `name` is empty. */
  lock: (action: Action<'locks'>, name: string): Permission => needsGrant('locks', action, name),
  /**
   * Requires a grant on the named queue. An empty `name` means all queues, and undefined means at
   * least one queue. `read` guards the content of jobs, and `work` includes it.
   */
  queue: (action: Action<'queues'>, name: string | undefined): Permission =>
    needsGrant('queues', action, name),
  /** Like `queue`, for a queue that was looked up by an ID. A denial does not reveal its name. */
  hiddenQueue: (action: Action<'queues'>, name: string | undefined): Permission => ({
    type: 'grant',
    resource: 'queues',
    action,
    name,
    isNameHidden: true,
  }),
  /** Like `queue`, for counts, states and settings, which every grant on a queue may read. */
  queueStatus: (name: string | undefined, { isNameHidden = false } = {}): Permission => ({
    type: 'grant',
    resource: 'queues',
    action: 'read',
    name,
    acceptsAnyAction: true,
    ...(isNameHidden && { isNameHidden }),
  }),
  /** Requires a grant on the named custom state machine, or on all if `name` is empty. */
  machine: (action: Action<'machines'>, name: string): Permission =>
    needsGrant('machines', action, name),
  /** Requires a grant on at least one key or lock. */
  someKeyOrLock: (action: Action<'keys'>): Permission =>
    needsAny([needsGrant('keys', action, undefined), needsGrant('locks', action, undefined)]),
  /**
   * Requires the caller to own the lease. Another caller may read the lease if its grants cover all
   * attached keys and locks, and may modify it on the same condition if the lease has no owner.
   */
  lease: (action: Action<'keys'>, lease: number): Permission => ({ type: 'lease', action, lease }),
};
