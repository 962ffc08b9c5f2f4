import type { ServiceDefinition } from '@grpc/grpc-js';
import { version } from '../../common/platform/package.ts';
import { system } from '../../common/platform/system.ts';
import type { ClusterReference } from '../../consensus/state/cluster-identity.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { GrpcService } from '../../transport/grpc/grpc-server.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import { endStreamWith } from './end-stream.ts';
import type { ClusterRequest, ServerStreamHandler } from './handlers.ts';
import { createRefusal } from './rejections.ts';

/** Minimum interval between warnings about 0.1 clients, which retry many times per second. */
const warningIntervalMs = 60_000;

/** Release 0.1 sent the cluster's name in `cluster_id` and had no `cluster_name`. */
export const isLegacyRequest = (ownCluster: ClusterReference, request: ClusterRequest): boolean =>
  request.clusterName === '' && request.clusterId === ownCluster.clusterName;

/**
 * Returns a function that rejects a 0.1 client. It also logs a warning, because the status
 * commands of 0.1 report every rejection as an unreachable server.
 */
export function createLegacyRejecter(warn: (message: string) => void): () => Refused {
  const detail =
    `version mismatch: the client runs gossip-raft 0.1 and the server runs ${version}; ` +
    'upgrade the client server (HTTP gateway) or command line';
  let warnedAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    if (system.now() - warnedAtMs >= warningIntervalMs) {
      warnedAtMs = system.now();
      warn(`rejected a request: ${detail}`);
    }
    // Use WRONG_CLUSTER, because it is the only refusal whose message a 0.1 client displays for
    // reads, writes and watches alike.
    return createRefusal('REFUSAL_WRONG_CLUSTER', detail);
  };
}

/** Rejects the RPCs that only 0.1 had. That release reports UNIMPLEMENTED as a lost majority. */
export function removedRpcService(reject: () => Refused): GrpcService {
  // The old replies carried their rejection in field 2, like QueryReply, or 3, like WatchReply.
  const { Query, Watch } = ClientToServer.service;
  const methods = { ReadEntries: Query, ReadKeys: Query, ReadBatch: Watch, WatchKeys: Watch };
  const definition = Object.fromEntries(
    Object.entries(methods).map(([name, template]) => [
      name,
      {
        ...template,
        path: `/gossipraft.ClientToServer/${name}`,
        // On the wire, a stream of one message is the same as a unary response.
        responseStream: true,
        requestDeserialize: () => ({}),
      },
    ]),
  ) as ServiceDefinition;
  const handle: ServerStreamHandler<unknown, object> = call => {
    const rejection = reject();
    endStreamWith(call, { refused: rejection, ended: rejection });
  };
  const implementation = Object.fromEntries(Object.keys(methods).map(name => [name, handle]));
  return { definition, implementation };
}
