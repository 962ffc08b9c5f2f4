import { connect, type Socket } from 'node:net';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import { type Endpoint, resolveLocalhost } from '../../common/addresses.ts';
import { lookup } from '../../common/dns/lookup.ts';
import { findOwnerError } from '../../security/owner-check.ts';
import type { RelayReply } from '../../transport/generated/gossipraft/RelayReply.ts';
import type { RelayRequest__Output as RelayRequest } from '../../transport/generated/gossipraft/RelayRequest.ts';
import { getCallSecurity } from '../../transport/grpc/call-security.ts';
import type { ServerContext } from '../core/server-context.ts';
import { resolvePeerAddresses } from '../lifecycle/peer-addresses.ts';
import type { RefusedReply, StreamHandler } from './handlers.ts';
import { createRefusal } from './rejections.ts';

type Call = ServerDuplexStream<RelayRequest, RelayReply>;

/** A client needs one to three connections, and each can buffer about 2 MiB here. */
const connectionsMax = 256;
/** Both ends send pings, so a connection that is silent for this long is dead. */
const silenceMaxMs = 30_000;

/**
 * Handles Relay: connects to another member, and passes bytes in both directions. It cannot read
 * them under TLS, and never chooses a next hop, so it can neither change a call nor make it loop.
 */
export function createRelayHandler({
  host,
  credentials,
}: ServerContext): (call: Call) => StreamHandler<RelayRequest> {
  let connectionCount = 0;
  const open = (call: Call, to: string): Socket | undefined => {
    // The other member would take the caller for this server's account.
    const { socket } = getCallSecurity(call);
    const ownerError = socket && findOwnerError(credentials, socket, 'connect through a server');
    if (ownerError !== undefined)
      return refuse(call, createRefusal('REFUSAL_PERMISSION_DENIED', ownerError));
    const address = resolvePeerAddresses(host.view()).find(({ id }) => id === to);
    if (address === undefined)
      return refuse(
        call,
        createRefusal('REFUSAL_INVALID', 'only another member can be reached through this server'),
      );
    if (connectionCount >= connectionsMax)
      return refuse(
        call,
        createRefusal(
          'REFUSAL_OVERLOADED',
          `this server already relays ${connectionsMax} connections`,
        ),
      );
    connectionCount += 1;
    return connectCall(call, address).once('close', () => {
      connectionCount -= 1;
    });
  };
  return call => {
    let socket: Socket | undefined;
    return {
      handle({ to, data }) {
        if (call.writableEnded || call.cancelled) return;
        socket ??= open(call, to);
        if (socket?.write(data) === false) call.pause();
      },
      reject: (_, refused) => refuse(call, refused),
    };
  };
}

function refuse(call: Call, refused: RefusedReply['refused']): undefined {
  if (call.writableEnded) return;
  call.write({ refused });
  call.end();
}

function connectCall(call: Call, { host, port }: Endpoint): Socket {
  const socket = connect({
    host: resolveLocalhost(host),
    port,
    lookup,
    noDelay: true,
    timeout: silenceMaxMs,
  });
  for (const event of ['cancelled', 'close', 'end']) call.on(event, () => socket.destroy());
  call.on('drain', () => socket.resume());
  return (
    socket
      .on('data', (data: Buffer) => call.writableEnded || call.write({ data }) || socket.pause())
      .on('drain', () => call.resume())
      .on('timeout', () => socket.destroy())
      // The client sees the end of its connection, and tries another path.
      .on('error', () => undefined)
      .on('close', () => call.end())
  );
}
