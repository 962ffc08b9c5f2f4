import { type Metadata, ServerInterceptingCall, type ServerInterceptor } from '@grpc/grpc-js';
import type { CallerConnection } from '../../security/owner-check.ts';
import type { Connection } from '../../security/tls-acceptor.ts';

/** The result of the TLS handshake on a call's connection. `peer` may since have been revoked. */
export type CallSecurity = Pick<Connection, 'isTls' | 'peer' | 'certificateError'> & {
  /** Undefined for a call from this process. */
  readonly socket?: CallerConnection;
};

const plaintextSecurity: CallSecurity = {
  isTls: false,
  peer: undefined,
  certificateError: undefined,
};
const closedSecurity: CallSecurity = { ...plaintextSecurity, socket: { destroyed: true } };
const securityByCall = new WeakMap<Metadata, CallSecurity>();

export const getCallSecurity = ({ metadata }: { readonly metadata: Metadata }): CallSecurity =>
  securityByCall.get(metadata) ?? plaintextSecurity;

/** For a call that does not pass through grpc-js. */
export function setCallSecurity(metadata: Metadata, security: CallSecurity): void {
  securityByCall.set(metadata, security);
}

/**
 * Associates calls with their connections. `getAuthContext` of grpc-js parses the certificate on
 * every call, and cannot distinguish plaintext from TLS without a valid certificate.
 */
export class ConnectionIndex {
  readonly #connections = new Map<string, Connection>();

  add(connection: Connection): void {
    const key = endpointsKey(connection.socket);
    this.#connections.set(key, connection);
    connection.socket.once('close', () => {
      if (this.#connections.get(key) === connection) this.#connections.delete(key);
    });
  }

  /** Must run before any interceptor or handler that uses `getCallSecurity`. */
  readonly interceptor: ServerInterceptor = (_method, call) => {
    const connection = this.#connections.get(endpointsKey(call.getConnectionInfo()));
    return new ServerInterceptingCall(call, {
      start: listen =>
        listen({
          onReceiveMetadata: (metadata, next) => {
            securityByCall.set(metadata, connection ?? closedSecurity);
            next(metadata);
          },
        }),
    });
  };
}

const endpointsKey = (endpoints: ReturnType<ServerInterceptingCall['getConnectionInfo']>): string =>
  `${endpoints.remoteAddress} ${endpoints.remotePort} ${endpoints.localAddress} ${endpoints.localPort}`;
