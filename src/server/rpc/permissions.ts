import { needs } from '../../machines/contract/permission.ts';
import { authorize } from '../../machines/runtime/authorize.ts';
import type { ClientToServerDefinition } from '../../transport/generated/gossipraft/ClientToServer.ts';
import type { PermissionName } from '../../transport/wire/access.ts';
import { type AccessRule, requires } from '../access/access-control.ts';

/** Returns the rule for opening a call. A bidirectional call has no request yet. */
export type RpcPermission = (request: never) => AccessRule;
export type RpcPermissions = Readonly<Record<string, RpcPermission>>;

const authenticated = requires(needs.authenticated());
const adminOrServer = requires(needs.adminOrServer());
export const admin = requires(needs.admin());

/** A gateway reads the status to report its own readiness. */
const monitorOrGateway: AccessRule = {
  authorize: (at, principal) =>
    principal?.kind === 'gateway' ? undefined : authorize(at, principal, needs.monitor()),
};

export const namedRules = new Map<string, AccessRule>(
  Object.entries({
    authenticated,
    admin,
    monitor: requires(needs.monitor()),
    'services.read': { ...requires(needs.readServices()), servesData: true },
    'services.deploy': { ...requires(needs.deployServices()), servesData: true },
  } satisfies Record<PermissionName, AccessRule>),
);

/** The handler then checks each transaction, query, filter, claim or session. */
const perItem: RpcPermission = () => authenticated;

type DeclaredKeys<Type> = keyof {
  [Key in keyof Type as string extends Key ? never : number extends Key ? never : Key]: true;
};

const clientPermissions: Record<DeclaredKeys<ClientToServerDefinition>, RpcPermission> = {
  OpenSession: () => authenticated,
  PutEntries: perItem,
  AckEntries: perItem,
  // The proof in an invitation query is the only credential of a joining server.
  Query: ({ name }: { name: string }) =>
    name === 'auth.invitation' ? requires(needs.public()) : authenticated,
  Queries: perItem,
  Watch: perItem,
  Work: perItem,
  TransferLeadership: () => adminOrServer,
  ChangeMembers: () => adminOrServer,
  Backup: () => admin,
  // Every client needs the brief form to find the leader.
  DescribeServer: ({ isBrief }: { isBrief: boolean }) =>
    isBrief ? authenticated : monitorOrGateway,
  Authorize: ({ permission }: { permission: string }) =>
    namedRules.get(permission) ?? authenticated,
};

/**
 * The permission of every RPC by method name, except for health, which is public, and the peer
 * service, whose transport requires the sender's server certificate.
 */
export const rpcPermissions: RpcPermissions = {
  ...clientPermissions,
  ServeClient: perItem,
  ServerReflectionInfo: () => authenticated,
  // These RPCs of release 0.1 only report the version mismatch.
  ReadEntries: () => authenticated,
  ReadKeys: () => authenticated,
  ReadBatch: () => authenticated,
  WatchKeys: () => authenticated,
};
