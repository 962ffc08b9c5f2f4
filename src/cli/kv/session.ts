import { GrpcTransport } from '../../sdk/client/transport/grpc-transport.ts';
import type { ClientSession } from '../../sdk/client/transport/transport.ts';
import { Session } from '../../sdk/session/session.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import type { Connected } from '../support/discover-cluster.ts';
import { Gateway } from '../support/gateway.ts';

/** Returns an SDK session. It needs no closing, because the command's client is closed. */
export const getSession = (target: Gateway | Pick<Connected, 'client'>): ClientSession =>
  target instanceof Gateway
    ? target.session
    : new Session(new GrpcTransport(target.client), {
        timeoutMs: commandTimeoutMs,
        onRetry: undefined,
      });
