import { needs } from '../../machines/contract/permission.ts';
import { authorize } from '../../machines/runtime/access/authorize.ts';
import type { ClientToServerDefinition } from '../../transport/generated/gossipraft/ClientToServer.ts';
import type { PermissionName } from '../../transport/wire/access.ts';
import { type AccessRule, toAccessRule } from '../access/access-control.ts';

/**
 * Returns the access rule that a caller must satisfy to start an RPC. For a bidirectional stream,
 * no request is available yet.
 */
export type RpcPermission = (request: never) => AccessRule;
export type RpcPermissions = Readonly<Record<string, RpcPermission>>;

const authenticatedRule = toAccessRule(needs.authenticated());
const adminOrServerRule = toAccessRule(needs.adminOrServer());
export const adminRule = toAccessRule(needs.admin());
export const backupRule = toAccessRule(needs.backup());

/**
 * Allows callers with the monitor permission, and also gateways, which read the server status to
 * report their own readiness.
 */
const monitorOrGatewayRule: AccessRule = {
  authorize: (authContext, principal) =>
    principal?.kind === 'gateway' ? undefined : authorize(authContext, principal, needs.monitor()),
  isDiagnostic: true,
  showsStatus: true,
};
const briefStatusRule: AccessRule = { ...authenticatedRule, isDiagnostic: true, showsStatus: true };

export const rulesByPermissionName = new Map<string, AccessRule>(
  Object.entries({
    authenticated: authenticatedRule,
    admin: adminRule,
    monitor: { ...toAccessRule(needs.monitor()), showsStatus: true },
    'services.read': { ...toAccessRule(needs.readServices()), servesData: true },
    'services.deploy': { ...toAccessRule(needs.deployServices()), servesData: true },
    'services.exec': { ...toAccessRule(needs.execInServices()), servesData: true },
  } satisfies Record<PermissionName, AccessRule>),
);

/**
 * Requires only authentication to start the RPC. The handler then authorizes each transaction,
 * query, watch filter, claim or session.
 */
const authorizePerItem: RpcPermission = () => authenticatedRule;

type DeclaredKeys<Type> = keyof {
  [Key in keyof Type as string extends Key ? never : number extends Key ? never : Key]: true;
};

const clientPermissions: Record<DeclaredKeys<ClientToServerDefinition>, RpcPermission> = {
  OpenSession: () => authenticatedRule,
  PutEntries: authorizePerItem,
  AckEntries: authorizePerItem,
  // The invitation query is public, because a joining server has no token or certificate yet. The
  // query itself proves possession of the invitation.
  Query: ({ name }: { name: string }) =>
    name === 'auth.invitation' ? toAccessRule(needs.public()) : authenticatedRule,
  Queries: authorizePerItem,
  Watch: authorizePerItem,
  Work: authorizePerItem,
  TransferLeadership: () => adminOrServerRule,
  ChangeMembers: () => adminOrServerRule,
  Backup: () => backupRule,
  BackupLog: () => backupRule,
  RecordBackup: () => backupRule,
  ListMissingEntries: () => backupRule,
  SupplyEntries: () => adminRule,
  PrepareSnapshot: () => adminRule,
  TakeSnapshot: () => adminRule,
  CheckArchive: () => adminOrServerRule,
  RecordTokenUse: () => toAccessRule(needs.identified(needs.server())),
  ListRevocations: () => ({
    ...toAccessRule(needs.identified(needs.server())),
    isDiagnostic: true,
  }),
  // The member at the other end authenticates the caller again, and authorizes each call.
  Relay: () => authenticatedRule,
  // Any authenticated client may request the brief status, which it needs to find the leader.
  DescribeServer: ({ isBrief }: { isBrief: boolean }) =>
    isBrief ? briefStatusRule : monitorOrGatewayRule,
  Authorize: ({ permission }: { permission: string }) =>
    rulesByPermissionName.get(permission) ?? authenticatedRule,
};

/**
 * The permission of every RPC by method name, except for health, which is public, and the peer
 * service, whose transport requires the sender's server certificate.
 */
export const rpcPermissions: RpcPermissions = {
  ...clientPermissions,
  ServeClient: authorizePerItem,
  ServerReflectionInfo: () => authenticatedRule,
};
