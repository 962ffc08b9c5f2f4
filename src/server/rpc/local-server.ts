import { assert } from '../../common/assert.ts';
import { setCallSecurity } from '../../transport/grpc/call-security.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import { type LocalServerCall, startLocalCall } from '../../transport/local/local-call.ts';
import type { LocalServer } from '../../transport/local/local-server.ts';
import type { ServerContext } from '../core/server-context.ts';
import { createClientHandlers } from './client-service.ts';
import { describeNow } from './describe-server.ts';
import { protectService } from './protect-service.ts';
import { getReadiness } from './reads/readiness.ts';

/** Serves clients in this process with the same handlers and access checks as over the network. */
export function createLocalServer(context: ServerContext): LocalServer {
  const definition = ClientToServer.service;
  const service = { definition, implementation: createClientHandlers(context) };
  const { implementation } = protectService(context.access, service);
  return {
    id: context.nodeId,
    getConfig: () => context.host.view().config,
    isLeader: () => context.host.view().leader === context.nodeId,
    getReadiness: () => getReadiness(context),
    describe() {
      // Encoding fills in the defaults that a client expects.
      const { responseSerialize, responseDeserialize } = definition.DescribeServer;
      const reply = responseDeserialize(responseSerialize({ description: describeNow(context) }));
      assert(reply.description !== undefined && reply.description !== null, 'the status is lost');
      return reply.description;
    },
    call(method, { metadata, security }, request) {
      const { mode, tls } = context.credentials.current;
      if (security.isTls ? tls === undefined : mode === 'require') return undefined;
      setCallSecurity(metadata, security);
      const handle = implementation[method] as unknown as (call: LocalServerCall) => void;
      return startLocalCall(definition[method] as never, handle, metadata, request);
    },
  };
}
