import http from 'node:http';
import https from 'node:https';
import type { ClientOptions, WebSocket } from 'ws';
import { socketMethod, socketPath, socketProtocol } from '../../api/core/call-frames.ts';
import { lookup } from '../../common/dns/lookup.ts';
import { followCaFile } from '../../security/ca-file.ts';
import { withGlobalRequire } from '../lend-require.ts';
import requireWs from '../require-ws.cts';
import type { Access } from './access-options.ts';
import type { GatewayFetch } from './gateway-fetch.ts';

export type SocketListener = {
  onOpen(): void;
  onFrame(frame: Buffer): void;
  /** Reports a refusal or a lost socket, with the close code if there is one. It may recur. */
  onClose(reason: string, code?: number): void;
};

export type GatewaySocket = { send(frame: Buffer): void; terminate(): void };

/** Starts to open the socket of the gateway at a base URL. It keeps no process alive. */
export type OpenSocket = (url: string, listener: SocketListener) => GatewaySocket;

/** The two ways to a gateway, which the simulator replaces. */
export type GatewayNetwork = { readonly send: GatewayFetch; readonly openSocket: OpenSocket };

let loaded: typeof WebSocket | undefined;

/** Returns a function that sends the token and trusts the CA. It follows no redirect, and may throw. */
export function createSocketOpener({ token, ...trust }: Access): OpenSocket {
  const getTrust = followCaFile(trust);
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return (url, listener) => {
    loaded ??= withGlobalRequire(requireWs as () => typeof WebSocket);
    const { ca } = getTrust();
    let isUnreferenced = false;
    const options: ClientOptions & Pick<http.RequestOptions, 'lookup'> = {
      headers,
      lookup,
      // An application may have replaced the agent, to send all requests through a proxy.
      agent: (url.startsWith('https:') ? https : http).globalAgent,
      perMessageDeflate: false,
      finishRequest(request) {
        request.on('socket', connection => {
          connection.unref();
          isUnreferenced = true;
        });
        request.method = socketMethod;
        request.setHeader('content-length', '0');
        request.end();
      },
    };
    if (ca) options.ca = ca;
    const socket = new loaded(
      `${url.replace(/^http/, 'ws')}${socketPath}`,
      socketProtocol,
      options,
    );
    socket.on('open', () =>
      isUnreferenced ? listener.onOpen() : listener.onClose('it would keep the process alive'),
    );
    socket.on('message', listener.onFrame);
    socket.on('error', error => listener.onClose(error.message));
    socket.on('close', (code, reason) =>
      listener.onClose(String(reason) || 'the socket closed', code),
    );
    return socket;
  };
}
