import { ClusterClient } from '../../client/cluster-client.ts';
import type { ChannelFactory } from '../../client/connection/tunnel.ts';
import { mebibyte, type NodeId } from '../../common/types.ts';
import type { LocalServer } from '../../transport/local/local-server.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { clientIds } from '../core/network.ts';
import { Random } from '../core/random.ts';
import { SimulatedChannel } from './channel.ts';
import type { Hop } from './connection.ts';
import { openLocalLink } from './rpc-server.ts';

export type Placement = {
  /** Returns the factor for the network's delay between the client and a server. Defaults to 1. */
  readonly getDelayFactor?: (server: NodeId) => number;
  /** The server in whose process the client believes to run. */
  readonly localId?: NodeId | undefined;
  /** Whether its writes and queries reach that server through the seam. Defaults to false. */
  readonly usesSeam?: boolean;
};

export type ShippedClient = { readonly cluster: ClusterClient; close(): void };

/** Connects the shipped cluster client to simulated servers. Call it within `withVirtualSystem`. */
export function connectShippedClient(
  client: NodeId,
  servers: readonly Hop[],
  env: Environment,
  { getDelayFactor, localId, usesSeam }: Placement = {},
): ShippedClient {
  const random = new Random(env.options.seed, 122, clientIds.indexOf(client));
  const channels: SimulatedChannel[] = [];
  const createChannel: ChannelFactory = (target, relays) => {
    if (relays.length > 0) env.coverage.increment('client tried a relay');
    const hops = [...relays, target].flatMap(({ id }) =>
      servers.filter(server => server.id === id),
    );
    const delayFactor = getDelayFactor?.((relays[0] ?? target).id as NodeId) ?? 1;
    const channel = new SimulatedChannel({ client, hops, env, random, delayFactor });
    channels.push(channel);
    return channel as unknown as ReturnType<ChannelFactory>;
  };
  const connect: LocalServer['connect'] = caller => {
    const process = servers.find(({ id }) => id === localId)?.process;
    return usesSeam && process && !process.hasExited
      ? openLocalLink(process, env, caller)
      : undefined;
  };
  const cluster = new ClusterClient(
    {
      clusterName: 'simulated',
      servers: servers.map(({ id }) => ({ id, host: id, port: 1 })),
      pendingMaxBytes: mebibyte,
      stallMs: env.options.timings.electionTimeoutMs,
      connectsAtOnce: false,
    },
    { createChannel, localServer: localId && { id: localId, connect } },
  );
  return {
    cluster,
    close() {
      cluster.close();
      for (const channel of channels) channel.close();
    },
  };
}

/** Puts a client beside a random server, either on a short link or in its process. */
export function chooseNeighbour(servers: readonly SimulatedServer[], random: Random): Placement {
  const id = servers[random.below(servers.length)]?.id;
  return {
    getDelayFactor: server => (server === id ? 0.05 : 1),
    localId: random.chance(0.7) ? id : undefined,
    usesSeam: random.chance(0.7),
  };
}
