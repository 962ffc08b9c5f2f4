/*
 * This module carries messages: `peer` between servers, `grpc` over sockets, and `local` within a
 * process. `wire` converts and validates them. Servers reach each other through `Transport`.
 */

import type { PeerAddress } from '../../common/addresses.ts';
import type { ClusterId, NodeId } from '../../common/types.ts';
import type { Message } from '../../consensus/state/types.ts';

/**
 * Delivers messages to peers.
 *
 * A message may be lost, duplicated or reordered, but is never altered or delivered to the wrong
 * server. `send` neither throws nor blocks. A slow or dead peer uses a bounded amount of memory.
 */
export type Transport = {
  send(message: Message): void;
  /** Replaces the set of peers and closes the links to all others. */
  setPeers(peers: readonly PeerAddress[]): void;
  /**
   * Returns the peers that are currently connected. With more than four peers, links open on
   * demand, so a healthy peer may be missing.
   */
  connectedPeers(): readonly NodeId[];
  close(): Promise<void>;
};

export type TransportListener = {
  received(message: Message): void;
  /** Called on every new connection to the peer. Earlier messages may have been lost. */
  connected(peer: NodeId): void;
  disconnected(peer: NodeId): void;
  /**
   * Called when a disconnected peer refuses a new connection, which suggests that its process has
   * exited.
   */
  connectionRefused(peer: NodeId): void;
  /** Called on contact with a server of another cluster. Its message has been dropped. */
  foreign(peer: ForeignPeer): void;
  /** Called when an invalid message is dropped or a peer rejects our connection. */
  refused(address: string, reason: string): void;
  /** Called when a link fails because of DNS, TLS or a certificate. The peer may well be running. */
  connectFailed?(peer: NodeId, reason: string): void;
};

/** A server of another cluster that connected to us or that listens at a peer's address. */
export type ForeignPeer = {
  readonly server: NodeId;
  readonly clusterId: ClusterId;
  readonly address: string;
  /** True if we connected to the server, false if it connected to us. */
  readonly isAnswer: boolean;
};
