import { type Endpoint, formatAddress, parseAddress } from '../../common/addresses.ts';
import type { View } from '../../consensus/index.ts';
import type { NodeId } from '../../consensus/state/types.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { GrpcServer } from '../../transport/grpc/grpc-server.ts';
import { movedAddress } from './peer-addresses.ts';

/** How long it keeps listening at the old address, for those who have not heard of the new one. */
const movingMs = 30_000;

/**
 * Where this server listens: where its file says, and where the cluster believes it to be. So a
 * changed address costs no connection, and an old file makes no server unreachable.
 */
export class ListeningPlaces {
  readonly #self: NodeId;
  readonly #eventLog: EventLog;
  #grpc: GrpcServer | undefined;
  readonly #open = new Set<string>();
  /** Where the cluster has moved us to. */
  #wanted: string | undefined;
  #leaving: NodeJS.Timeout | undefined;

  constructor(self: NodeId, eventLog: EventLog) {
    this.#self = self;
    this.#eventLog = eventLog;
  }

  start(view: View, grpc: GrpcServer, endpoint: Endpoint): void {
    this.#grpc = grpc;
    this.#open.add(formatAddress(endpoint));
    this.follow(view);
  }

  /** To be called whenever the configuration has changed. */
  follow(view: View): void {
    const moved = movedAddress(view, this.#self);
    const address = moved === undefined ? undefined : formatAddress(parseAddress(moved));
    if (this.#grpc === undefined || address === undefined || address === this.#wanted) return;
    this.#wanted = address;
    // Somebody may be sent back to where it has not left yet.
    clearTimeout(this.#leaving);
    this.#moveTo(this.#grpc, address).catch((error: Error) => {
      this.#open.delete(address);
      if (this.#wanted === address) this.#wanted = undefined;
      this.#eventLog.say('warn', `the cluster knows this server at ${address}: ${error.message}`);
    });
  }

  async #moveTo(grpc: GrpcServer, address: string): Promise<void> {
    if (!this.#open.has(address)) {
      this.#open.add(address);
      await grpc.listen(parseAddress(address));
      this.#eventLog.say('info', `listens on ${address} now`);
    }
    if (this.#wanted !== address) return;
    this.#leaving = setTimeout(() => this.#leaveOthers(grpc, address), movingMs);
    this.#leaving.unref();
  }

  #leaveOthers(grpc: GrpcServer, address: string): void {
    for (const other of this.#open) {
      if (other !== address && this.#open.delete(other)) grpc.leave(parseAddress(other));
    }
  }
}
