import { needs } from '../../machines/contract/permission.ts';
import { authorize } from '../../machines/runtime/authorize.ts';
import type { ClientToServerDefinition } from '../../transport/generated/gossipraft/ClientToServer.ts';
import type { PermissionName } from '../../transport/wire/access.ts';
import { type AccessRule, requires } from '../access/access-control.ts';

/**
 * Returns the access rule that a caller must satisfy to start an RPC. For a bidirectional stream,
 * no request is available yet.
 */
export type RpcPermission = (request: never) => AccessRule;
export type RpcPermissions = Readonly<Record<string, RpcPermission>>;

const authenticated = requires(needs.authenticated());
const adminOrServer = requires(needs.adminOrServer());
export const admin = requires(needs.admin());

/**
 * Allows callers with the monitor permission, and also gateways, which read the server status to
 * report their own readiness.
 */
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

/**
 * Requires only authentication to start the RPC. The handler then authorizes each transaction,
 * query, watch filter, claim or session.
 */
const perItem: RpcPermission = () => authenticated;

type DeclaredKeys<Type> = keyof {
  [Key in keyof Type as string extends Key ? never : number extends Key ? never : Key]: true;
};

const clientPermissions: Record<DeclaredKeys<ClientToServerDefinition>, RpcPermission> = {
  OpenSession: () => authenticated,
  PutEntries: perItem,
  AckEntries: perItem,
  // The invitation query is public, because a joining server has no token or certificate yet. The
  // query itself proves possession of the invitation.
  Query: ({ name }: { name: string }) =>
    name === 'auth.invitation' ? requires(needs.public()) : authenticated,
  Queries: perItem,
  Watch: perItem,
  Work: perItem,
  TransferLeadership: () => adminOrServer,
  ChangeMembers: () => adminOrServer,
  Backup: () => admin,
  // Any authenticated client may request the brief status, which it needs to find the leader.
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
