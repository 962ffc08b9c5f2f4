import type { ServerUnaryCall } from '@grpc/grpc-js';
import { type AuthContext, isSameHash, verifyToken } from '../../machines/auth/caller.ts';
import type { Denial, Principal } from '../../machines/auth/principal.ts';
import { type AuthState, getAuthState, isSerialRevoked } from '../../machines/auth/state.ts';
import { backdateMs } from '../../security/certificates.ts';
import type { CallerConnection } from '../../security/owner-check.ts';
import { findRemovalError } from '../../security/removal-record.ts';
import { parseToken, type TokenDigest } from '../../security/token.ts';
import { getCallSecurity } from '../../transport/grpc/call-security.ts';
import {
  type ForwardedToken,
  gatewayMetadataKey,
  readForwardedCertificate,
} from '../../transport/wire/access.ts';
import { getRemovals } from '../security/removed-servers.ts';

export type RpcCall = Parameters<typeof getCallSecurity>[0] &
  Pick<ServerUnaryCall<unknown, unknown>, 'metadata' | 'getPeer'>;

/**
 * The token or certificate that a caller presented. It is verified again on each use, because it
 * can be revoked.
 */
type CallerCredentials = {
  readonly principal?: Principal | undefined;
  readonly digest?: TokenDigest;
  readonly serial?: string | undefined;
  readonly validFromMs?: number | undefined;
  /** The name in the caller's server certificate, if that identifies the caller. */
  readonly server?: string | undefined;
  /** Why the credentials are unusable. Never quotes a secret. */
  readonly error?: string;
};

/**
 * Maximum number of forwarded tokens whose hashes each stream caches. Hashing a token costs about
 * as much as reading a key.
 */
const forwardedTokensMax = 1000;
/** How far the clock of the machine that issues certificates may lag behind the leader's. */
const issuerSkewMaxMs = 60_000;

/** The sender of a call, or a client whose token the sender forwards. */
export class RpcCaller {
  readonly #call: RpcCall;
  readonly #forwarder: RpcCaller | undefined;
  /**
   * The caller's credentials. They are parsed on first use, so that an unsecured server does no
   * extra work.
   */
  #credentials: CallerCredentials | undefined;
  #forwardedCallers: Map<string, RpcCaller> | undefined;
  /** The inputs of the last successful `verify`, which the requests of one batch share. */
  #verified: { readonly state: AuthState; readonly wallMs: number } | undefined;

  constructor(call: RpcCall, forwarded?: { readonly sender: RpcCaller; readonly token: string }) {
    this.#call = call;
    this.#forwarder = forwarded?.sender;
    if (forwarded) this.#credentials = readForwarded(call, forwarded.sender, forwarded.token);
  }

  get address(): string {
    return this.#call.getPeer();
  }

  /** Undefined for a caller in this process. */
  get connection(): CallerConnection | undefined {
    return getCallSecurity(this.#call).socket;
  }

  /** The identity that the caller claims; undefined without credentials. See `verify`. */
  get principal(): Principal | undefined {
    return this.#getCredentials().principal;
  }

  /** The server whose certificate the caller relies on, as its own or as that of its forwarder. */
  get server(): string | undefined {
    return (this.#forwarder ?? this).#getCredentials().server;
  }

  /** Names the caller by its claimed identity and its host, for operators. */
  describe(): string {
    const host = this.address.replace(/:\d+$/, '');
    const name = this.principal && formatPrincipal(this.principal);
    return name === undefined ? host : `${name} at ${host}`;
  }

  /**
   * Returns the caller identified by a token that a gateway forwarded in a request. Returns this
   * caller if no token was forwarded.
   */
  forward(token: ForwardedToken): RpcCaller {
    if (token === undefined) return this;
    this.#forwardedCallers ??= new Map();
    const cachedCaller = this.#forwardedCallers.get(token);
    if (cachedCaller !== undefined) return cachedCaller;
    const caller = new RpcCaller(this.#call, { sender: this, token });
    if (this.#forwardedCallers.size >= forwardedTokensMax) this.#forwardedCallers.clear();
    if (caller.#getCredentials().error === undefined) this.#forwardedCallers.set(token, caller);
    return caller;
  }

  /**
   * Returns a denial if the caller's credentials are invalid. For a forwarded token, the
   * credentials of the forwarding gateway are checked too.
   */
  verify(authContext: AuthContext): Denial | undefined {
    const [state, wallMs] = [getAuthState(authContext.states), authContext.wallMs];
    if (this.#verified?.state === state && this.#verified.wallMs === wallMs) return undefined;
    const denial = this.#findDenial(authContext);
    this.#verified = denial === undefined ? { state, wallMs } : undefined;
    return denial;
  }

  /** Whether the caller presented this token, which the replicated state need not contain. */
  hasToken({ id, hash }: TokenDigest): boolean {
    const { digest } = this.#getCredentials();
    return digest?.id === id && isSameHash(hash, digest.hash);
  }

  #findDenial(authContext: AuthContext): Denial | undefined {
    const { digest, serial, error } = this.#getCredentials();
    if (error !== undefined) return { code: 'unauthenticated', detail: error };
    if (serial !== undefined && isSerialRevoked(authContext.states, serial)) {
      return { code: 'unauthenticated', detail: `certificate ${serial} has been revoked` };
    }
    if (predatesUser(authContext, this.#getCredentials())) {
      const detail = `certificate ${serial} was issued before its user was added; issue a new one`;
      return { code: 'unauthenticated', detail };
    }
    const removalError = findServerError(authContext, this.#getCredentials());
    if (removalError !== undefined) return { code: 'unauthenticated', detail: removalError };
    return this.#forwarder?.verify(authContext) ?? (digest && verifyToken(authContext, digest));
  }

  #getCredentials(): CallerCredentials {
    this.#credentials ??= readCredentials(this.#call);
    return this.#credentials;
  }
}

export function formatPrincipal(principal: Principal): string | undefined {
  if (principal.kind === 'anonymous') return undefined;
  return `${principal.kind} ${principal.kind === 'token' ? principal.id : principal.name}`;
}

/**
 * Whether a certificate is older than its user, and so may belong to a removed user of that name.
 */
function predatesUser(
  { states }: AuthContext,
  { principal, validFromMs = 0 }: CallerCredentials,
): boolean {
  if (principal?.kind !== 'user') return false;
  const user = getAuthState(states).users.get(principal.name);
  return user !== undefined && validFromMs + backdateMs + issuerSkewMaxMs < user.createdAtMs;
}

function findServerError(
  { states }: AuthContext,
  { server, validFromMs = 0 }: CallerCredentials,
): string | undefined {
  if (server === undefined) return undefined;
  const removals = getRemovals(getAuthState(states).certificates);
  return findRemovalError(removals, { identity: { kind: 'server', name: server }, validFromMs });
}

function readCredentials(call: RpcCall): CallerCredentials {
  const { peer, certificateError } = getCallSecurity(call);
  if (certificateError !== undefined) return { error: certificateError };
  const { identity, serial, validFromMs } = peer ?? {};
  const [header] = call.metadata.get('authorization');
  if (header !== undefined) {
    const token = /^Bearer +(\S+)$/i.exec(String(header))?.[1];
    if (token === undefined) return { error: 'expected "Bearer TOKEN" as authorization metadata' };
    return { ...readToken(call, token), serial };
  }
  const server = identity?.kind === 'server' ? identity.name : undefined;
  const isGateway = server !== undefined && call.metadata.get(gatewayMetadataKey).length > 0;
  return {
    principal: isGateway ? { kind: 'gateway', name: server } : identity,
    server,
    serial,
    validFromMs,
  };
}

function readForwarded(call: RpcCall, sender: RpcCaller, token: string): CallerCredentials {
  if (token === '') return {};
  // Only a server may vouch for a certificate. Any other sender could pose as any user.
  const certificate = sender.principal?.kind === 'server' && readForwardedCertificate(token);
  if (!certificate) return readToken(call, token);
  const { user: name, serial, validFromMs } = certificate;
  return { principal: { kind: 'user', name }, serial, validFromMs };
}

function readToken(call: RpcCall, token: string): CallerCredentials {
  if (!getCallSecurity(call).isTls) {
    return { error: 'the token was sent without TLS; revoke it, and connect with TLS' };
  }
  const digest = parseToken(token);
  if (digest === undefined) return { error: 'the token is malformed: expected grt_ID_SECRET' };
  return { principal: { kind: 'token', id: digest.id }, digest };
}
