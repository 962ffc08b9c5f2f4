import {
  type Endpoint,
  formatAddress,
  type PeerAddress,
  parseAddress,
} from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type BindAddress, resolveListenAddress } from '../../config/bind-address.ts';
import type { View } from '../../consensus/index.ts';
import type { NodeId } from '../../consensus/state/types.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { GrpcServer } from '../../transport/grpc/grpc-server.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { findMovedAddress } from './peer-addresses.ts';

/**
 * How long the old address stays open after a move, for peers that have not learned the new one.
 */
const oldAddressGraceMs = 30_000;

/** Returns the address on which the server listens at startup. */
export function findEndpoint({ configuration, nodeId, settings }: ServerOptions): PeerAddress {
  const node = configuration.nodes[nodeId];
  if (node !== undefined)
    return { ...resolveListenAddress(node, settings?.bind), id: nodeId as NodeId };
  const configuredNames = Object.keys(configuration.nodes).join(', ');
  throw new StartupError(
    `there is no server "${nodeId}" in ${configuration.path}; it lists ${configuredNames}`,
  );
}

/**
 * Listens on the address in the configuration file, and also on the address in the cluster
 * membership if the server was moved. A move therefore drops no connections, and a stale
 * configuration file cannot make the server unreachable.
 */
export class ListenAddresses {
  readonly #ownNodeId: NodeId;
  readonly #eventLog: EventLog;
  readonly #bindAddress: BindAddress | undefined;
  #grpcServer: GrpcServer | undefined;
  readonly #openAddresses = new Set<string>();
  /** The address that a membership change has moved this server to. */
  #targetAddress: string | undefined;
  #closeTimer: NodeJS.Timeout | undefined;

  constructor(self: NodeId, eventLog: EventLog, bind?: BindAddress) {
    this.#bindAddress = bind;
    this.#ownNodeId = self;
    this.#eventLog = eventLog;
  }

  start(view: View, grpc: GrpcServer, endpoint: Endpoint): void {
    this.#grpcServer = grpc;
    this.#openAddresses.add(formatAddress(endpoint));
    this.update(view);
  }

  /** Starts listening on a new address if needed. Call it after every membership change. */
  update(view: View): void {
    const newAddress = findMovedAddress(view, this.#ownNodeId);
    if (this.#grpcServer === undefined || newAddress === undefined) return;
    const address = formatAddress(
      resolveListenAddress(parseAddress(newAddress), this.#bindAddress),
    );
    if (address === this.#targetAddress) return;
    this.#targetAddress = address;
    // The server may be moving back to an address that is about to be closed.
    clearTimeout(this.#closeTimer);
    this.#moveTo(this.#grpcServer, address).catch((error: Error) => {
      this.#openAddresses.delete(address);
      if (this.#targetAddress === address) this.#targetAddress = undefined;
      this.#eventLog.log(
        'warn',
        `cannot move to this server's new address ${address}: ${error.message}`,
      );
    });
  }

  async #moveTo(grpc: GrpcServer, address: string): Promise<void> {
    if (!this.#openAddresses.has(address)) {
      this.#openAddresses.add(address);
      await grpc.listen(parseAddress(address));
      this.#eventLog.log('info', `listens on ${address} now`);
    }
    if (this.#targetAddress !== address) return;
    this.#closeTimer = setTimeout(
      () => this.#closeOtherAddresses(grpc, address),
      oldAddressGraceMs,
    );
    this.#closeTimer.unref();
  }

  #closeOtherAddresses(grpc: GrpcServer, address: string): void {
    for (const otherAddress of this.#openAddresses) {
      if (otherAddress !== address && this.#openAddresses.delete(otherAddress))
        grpc.stopListening(parseAddress(otherAddress));
    }
  }
}
