/* IPC messages between a server and the process that started it, such as `gossip-raft dev`. */

export type ParentMessage =
  /** Announces that all local servers are about to stop. The server replies `readyToStop`. */
  | { readonly type: 'clusterShutdown' }
  /** Replaces the list of peers to which the server must not send messages. */
  | { readonly type: 'cutPeers'; readonly peers: readonly string[] };
export type ServerMessage = {
  readonly type:
    | 'listening'
    /** The server is prepared for its peers to stop. */
    | 'readyToStop'
    /** The server was removed from the cluster and is exiting. */
    | 'removed';
};

/** Sends a message to the parent process. Does nothing without an IPC channel. */
export function notifyParent(type: ServerMessage['type']): void {
  const message: ServerMessage = { type };
  if (process.connected) process.send?.(message);
}

/** Keeps `peers` equal to the peers whose links the parent has cut. */
export function trackCutPeers(peers: Set<string>): void {
  process.on('message', (message: ParentMessage | null) => {
    if (message?.type !== 'cutPeers') return;
    peers.clear();
    for (const peer of message.peers) peers.add(peer);
  });
}

/** Calls `prepare` when the parent announces a cluster shutdown or disconnects. */
export function onClusterShutdown(prepare: () => void): void {
  process.on('message', message => {
    if ((message as Partial<ParentMessage> | null)?.type !== 'clusterShutdown') return;
    prepare();
    notifyParent('readyToStop');
  });
  process.once('disconnect', prepare);
}
