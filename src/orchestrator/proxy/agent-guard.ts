import { randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { isSameSecret } from '../../common/platform/constant-time-equal.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { isSharedIdentity } from '../../security/identity.ts';
import { findOwnerError } from '../../security/owner-check.ts';
import { findRemovalError, parseRemovals, type Removals } from '../../security/removal-record.ts';
import { TlsAcceptor } from '../../security/tls-acceptor.ts';

/** The agent's credentials, and the checks that it delegates to the servers. */
export type AgentSecurity = {
  readonly credentials: CredentialStore;
  /** Rejects unless the token may read services. */
  readonly authorizeLogs: (token: string) => Promise<void>;
  /** Rejects unless the token may run commands in services. */
  readonly authorizeExec: (token: string) => Promise<void>;
  readonly listRevokedSerials: () => Promise<readonly string[]>;
  /** Whether the newest known membership has this server. */
  readonly isMember: (name: string) => boolean;
  /** How often open log streams and tunnels are checked for revocation. Defaults to 1 s. */
  readonly recheckMs?: number;
};

export type AccessRefusal = { readonly status: 401 | 403 | 503; readonly message: string };
/** An admitted caller. It has no token if it presented the agent's shared one. */
type Caller = { readonly token: string | undefined };
type Authorize = (token: string) => Promise<void>;
type Stream = Pick<Writable, 'destroy' | 'writableEnded'>;

const defaultRecheckMs = 1000;
const plaintextResponse =
  'HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nthis agent requires TLS\n';

/**
 * Access control for the agent's HTTP server. Tunnels need a member's certificate; logs and commands
 * need a user's token. Unless the security mode is `require`, which admits no anonymous caller, the
 * agent's shared token also grants access.
 */
export class AgentGuard {
  /**
   * The agent's own bearer token. It is published in the node's status, so every client that may
   * list nodes can read it.
   */
  readonly sharedToken: string;
  readonly #security: AgentSecurity;
  readonly #recheckIntervalMs: number;
  readonly #acceptor: TlsAcceptor;
  readonly #sharedTokenSockets = new WeakSet<Socket>();
  /**
   * Serial numbers of revoked certificates, or undefined until a server has responded. Serials are
   * never removed, because a lagging server may return an outdated list.
   */
  #revokedSerials: ReadonlySet<string> | undefined;
  #removals: Removals = new Map();
  readonly #timer: NodeJS.Timeout;
  readonly #unsubscribe: () => void;

  constructor(
    security: AgentSecurity,
    admit: (socket: Socket) => void,
    sharedToken = randomBytes(18).toString('base64url'),
  ) {
    this.sharedToken = sharedToken;
    this.#security = security;
    this.#recheckIntervalMs = security.recheckMs ?? defaultRecheckMs;
    this.#acceptor = new TlsAcceptor(security.credentials, {
      admit: ({ socket }) => admit(socket),
      // Log nothing here: the connecting side reports its failed connection.
      rejected: () => undefined,
      requestsCertificate: true,
      plaintextResponse,
      isRevoked: certificate =>
        this.#revokedSerials?.has(certificate.serial) === true ||
        findRemovalError(this.#removals, certificate) !== undefined,
    });
    this.#timer = setInterval(() => this.#refreshRevokedSerials(), this.#recheckIntervalMs).unref();
    this.#refreshRevokedSerials();
    this.#unsubscribe = security.credentials.onChange(({ mode }) => {
      if (mode !== 'require') return;
      for (const { socket } of this.#acceptor.connections()) {
        if (this.#sharedTokenSockets.has(socket)) socket.destroy();
      }
    });
  }

  /** Whether it can decide about tunnels. */
  get isReady(): boolean {
    return this.#security.credentials.current.mode === 'off' || this.#revokedSerials !== undefined;
  }

  accept(socket: Socket): void {
    this.#acceptor.accept(socket);
  }

  /** Returns the reason to refuse a tunnel, if there is one. */
  checkTunnel(request: IncomingMessage): string | undefined {
    const { peer, certificateError } = this.#acceptor.connectionOf(request.socket) ?? {};
    if (certificateError !== undefined) return certificateError;
    const { identity } = peer ?? {};
    const isServer =
      identity?.kind === 'server' &&
      (isSharedIdentity(identity) || this.#security.isMember(identity.name));
    if (isServer && this.#revokedSerials !== undefined) return undefined;
    if (this.#admitSharedToken(request)) return undefined;
    if (this.#security.credentials.current.mode === 'off') return 'wrong agent token';
    return isServer
      ? 'the revoked certificates are not known yet'
      : "a member's server certificate is required";
  }

  /** Like a tunnel, a volume is only for other servers. It holds files of the server's account. */
  checkVolume(request: IncomingMessage): string | undefined {
    return this.checkTunnel(request) ?? this.#checkOwner(request, 'copy volumes');
  }

  /**
   * Authorizes a request for logs. An admitted response is aborted if its token later loses
   * permission to read services.
   */
  async checkLogs(
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<AccessRefusal | undefined> {
    const caller = await this.#admitUser(request, response, this.#security.authorizeLogs);
    return 'status' in caller ? caller : undefined;
  }

  /** Like `checkLogs`, for a session that runs a command. */
  async checkExec(request: IncomingMessage): Promise<AccessRefusal | Caller> {
    const caller = await this.#admitUser(request, request.socket, this.#security.authorizeExec);
    const ownerError = this.#checkOwner(request);
    return ownerError === undefined ? caller : { status: 403, message: ownerError };
  }

  /** Every account can read the shared token, so a request that it has admitted needs the owner. */
  #checkOwner({ socket }: IncomingMessage, action?: string): string | undefined {
    if (!this.#sharedTokenSockets.has(socket)) return undefined;
    return findOwnerError(this.#security.credentials, socket, action);
  }

  async #admitUser(
    request: IncomingMessage,
    response: Stream,
    authorize: Authorize,
  ): Promise<AccessRefusal | Caller> {
    if (this.#admitSharedToken(request)) return { token: undefined };
    if (this.#acceptor.connectionOf(request.socket)?.isTls !== true) {
      return { status: 403, message: "wrong agent token; a user's token needs TLS" };
    }
    const token = /^Bearer +(\S+)$/i.exec(request.headers.authorization ?? '')?.[1];
    if (token === undefined) return { status: 401, message: 'a bearer token is required' };
    const refusal = await this.#authorize(token, authorize);
    if (refusal !== undefined) return refusal;
    const isOpen = (): boolean => !response.writableEnded && !request.socket.destroyed;
    this.#reauthorizePeriodically(() => authorize(token), isOpen).catch(() => response.destroy());
    return { token };
  }

  close(): void {
    clearInterval(this.#timer);
    this.#unsubscribe();
    this.#acceptor.close();
  }

  #admitSharedToken({ headers, socket }: IncomingMessage): boolean {
    if (this.#security.credentials.current.mode === 'require') return false;
    if (!isSameSecret(headers.authorization ?? '', `Bearer ${this.sharedToken}`)) return false;
    this.#sharedTokenSockets.add(socket);
    return true;
  }

  async #authorize(token: string, authorize: Authorize): Promise<AccessRefusal | undefined> {
    try {
      await authorize(token);
      return undefined;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      const { code, message } = error;
      if (code === 'unauthenticated') return { status: 401, message };
      return { status: code === 'permissionDenied' ? 403 : 503, message };
    }
  }

  /**
   * Reauthorizes the token periodically until the response ends. Rejects if access is denied, and
   * also if no server responds, because the token may have been revoked.
   */
  async #reauthorizePeriodically(
    authorize: () => Promise<void>,
    isOpen: () => boolean,
  ): Promise<void> {
    for (;;) {
      await wait(this.#recheckIntervalMs, undefined, { ref: false });
      if (!isOpen()) return;
      await authorize();
    }
  }

  /**
   * Reloads the revoked certificate serials. A failure keeps the previous list, so that published
   * ports work while the servers are down.
   */
  #refreshRevokedSerials(): void {
    if (this.#security.credentials.current.mode === 'off') return;
    this.#security.listRevokedSerials().then(
      serials => {
        const knownSerials = this.#revokedSerials ?? new Set<string>();
        this.#revokedSerials = new Set([...knownSerials, ...serials]);
        this.#removals = parseRemovals(this.#revokedSerials);
        if (this.#revokedSerials.size > knownSerials.size) this.#acceptor.recheck();
      },
      () => undefined,
    );
  }
}
