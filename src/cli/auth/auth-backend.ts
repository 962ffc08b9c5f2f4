import type { CertificateStatus } from '../../api/auth/certificate-status.ts';
import type { Operation } from '../../machines/runtime/registry.ts';

/* Times are ISO dates, and grants are text such as `keys:read:app/`. */

export type User = {
  readonly name: string;
  readonly roles: readonly string[];
  readonly created_at: string;
};
export type Role = {
  readonly name: string;
  readonly built_in: boolean;
  readonly grants: readonly string[];
};
export type Token = {
  readonly id: string;
  readonly user: string;
  readonly label: string;
  readonly created_at: string;
  readonly expires_at: string | null;
  readonly revoked_at: string | null;
  /** Null if no use is recorded. A gateway before 0.5.0 omits it. */
  readonly last_used_at?: string | null;
};
export type Caller = Pick<Token, 'id' | 'user' | 'expires_at'> & {
  readonly roles: readonly string[];
  readonly grants: readonly string[];
};
export type AuditRecord = {
  readonly number: number;
  readonly at: string;
  readonly author: string;
  readonly action: string;
};

export type TokenRequest = Pick<Token, 'user' | 'label'> & { readonly ttlMs: number | undefined };
export type NewToken = { readonly id: string; readonly token: string };

export type RevokedCertificate = { readonly serial: string; readonly name: string };

type UserChange = 'addUser' | 'changeUser' | 'removeUser';
type RoleChange = 'putRole' | 'changeRole' | 'removeRole';
export type AuthChange = Extract<
  Operation,
  { readonly op: `auth.${UserChange | RoleChange | 'revokeToken'}` }
>;

/** The requests of the `user`, `role`, `token`, `whoami`, `audit` and `tls` commands. */
export type AuthBackend = {
  commit(change: AuthChange): Promise<void>;
  createToken(request: TokenRequest): Promise<NewToken>;
  listUsers(): Promise<readonly User[]>;
  listRoles(): Promise<readonly Role[]>;
  listTokens(user: string | undefined): Promise<readonly Token[]>;
  getCaller(): Promise<Caller>;
  listCertificates(): Promise<CertificateStatus>;
  /** `certificate` is a serial number, a fingerprint or a certificate in PEM format. */
  revokeCertificate(certificate: string, force: boolean): Promise<RevokedCertificate>;
  /** Returns the retained records after the one with this number. */
  listAuditRecords(after: number): Promise<readonly AuditRecord[]>;
};
