import { Metadata } from '@grpc/grpc-js';
import type { RequestCaller } from '../../host/core/describe-caller.ts';
import type { States } from '../../machines/contract/draft.ts';
import type { Permission } from '../../machines/contract/permission.ts';
import { authorize } from '../../machines/runtime/access/authorize.ts';
import type { Connection } from '../../security/tls-acceptor.ts';
import type { AccessControl, AccessRule } from '../../server/access/access-control.ts';
import { RpcCaller } from '../../server/access/rpc-caller.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { setCallSecurity } from '../../transport/grpc/call-security.ts';
import { writeForwardedCertificate } from '../../transport/wire/access.ts';
import { type EtcdError, etcdError, fromRefusal } from '../wire/errors.ts';

/** A rule for a request whose response contains stored data. */
export const dataRule = (getPermission: (states: States) => Permission): AccessRule => ({
  authorize: (authContext, principal) =>
    authorize(authContext, principal, getPermission(authContext.states)),
  servesData: true,
});

/**
 * Admits even a caller whose credentials are invalid. A client logs in again when its token is
 * refused, and may still send that token.
 */
export const loginRule: AccessRule = { authorize: () => undefined };

/** An etcd client, identified by its token or else by the certificate of its connection. */
export class EtcdCaller {
  readonly connection: Connection;
  /** The `token` or `authorization` header as it was sent. */
  readonly header: string | undefined;
  readonly #access: AccessControl;
  readonly #token: string | undefined;
  readonly #rpcCaller: RpcCaller;

  constructor(access: AccessControl, connection: Connection, header: string | undefined) {
    this.#access = access;
    this.connection = connection;
    this.header = header;
    // Metadata takes only printable ASCII. A token with other characters stays malformed.
    this.#token = header?.replace(/^Bearer +/i, '').replaceAll(/[^!-~]/g, '?') || undefined;
    const metadata = new Metadata();
    if (this.#token !== undefined) metadata.set('authorization', `Bearer ${this.#token}`);
    setCallSecurity(metadata, connection);
    const peer = `${connection.address}:${connection.socket.remotePort}`;
    this.#rpcCaller = new RpcCaller({ metadata, getPeer: () => peer });
  }

  describe(): string {
    return this.#rpcCaller.describe();
  }

  identify(): RequestCaller {
    const { address, socket } = this.connection;
    const principal = this.#access.isEnabled ? this.#access.identify(this.#rpcCaller) : undefined;
    return { address: `${address}:${socket.remotePort}`, principal };
  }

  /** The credentials with which the leader checks a forwarded request. Empty for none. */
  get forwarded(): string {
    // Only well-formed credentials have a principal, so a token cannot pose as a certificate.
    const principal = this.#access.identify(this.#rpcCaller);
    const { peer } = this.connection;
    if (principal.kind === 'token') return this.#token ?? '';
    if (principal.kind === 'anonymous') return '';
    if (principal.kind === 'user' && peer) return writeForwardedCertificate(principal.name, peer);
    throw etcdError('permissionDenied', `a ${principal.kind} has no access to keys or leases`);
  }

  /** Rejects unless the rule allows this caller. A stale member catches up before it denies. */
  admit(rule: AccessRule): Promise<void> | undefined {
    const access = this.#access;
    if (!access.isEnabled || rule === loginRule) return undefined;
    return new Promise((resolve, reject) => {
      access.admit(this.#rpcCaller, rule, refusal => {
        if (refusal !== undefined) return reject(this.#toError(refusal));
        access.countIfAnonymous(this.#rpcCaller);
        resolve();
      });
    });
  }

  /** Returns why the rule refuses this caller in the current state, if it does. */
  check(rule: AccessRule): EtcdError | undefined {
    if (!this.#access.isEnabled || rule === loginRule) return undefined;
    const refusal = this.#access.check(this.#rpcCaller, rule);
    return refusal && this.#toError(refusal);
  }

  /** Calls `end` once if the caller stops satisfying the rule. Returns a function that cancels. */
  monitor(rule: AccessRule, end: (error: EtcdError) => void): () => void {
    return this.#access.monitor(this.#rpcCaller, rule, refusal => end(this.#toError(refusal)));
  }

  /** Logs a failed login that no access rule covers, and returns its error. */
  rejectLogin(detail: string): EtcdError {
    this.#access.recordDenial(this.#rpcCaller, { code: 'unauthenticated', detail });
    return etcdError('authFailed', detail);
  }

  #toError(refusal: Refused): EtcdError {
    const { peer, certificateError } = this.connection;
    const isAnonymous = (this.#token ?? peer ?? certificateError) === undefined;
    return isAnonymous && refusal.reason === 'REFUSAL_UNAUTHENTICATED'
      ? etcdError('noCredentials', refusal.detail)
      : fromRefusal(refusal);
  }
}
