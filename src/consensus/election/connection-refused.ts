import { reach } from '../gossip/heartbeat.ts';
import { dropSource } from '../replication/sync-source.ts';
import { never, type Replica } from '../state/replica.ts';
import type { Turn } from '../state/step-context.ts';
import type { NodeId } from '../state/types.ts';
import { loseLeader } from './rounds.ts';

/**
 * The peer's connection was reset, and it refuses a new one: no process is there. Or a firewall
 * says so of a server that is well: then its rounds still come, over its own connections or through
 * others, and nothing is lost but a question to the others at most.
 */
export function onConnectionRefused(replica: Replica, turn: Turn, id: NodeId): void {
  const peer = replica.peers.get(id);
  if (peer === undefined) return;
  peer.confirmedAt = never;
  reach(turn, peer, false);
  if (replica.pulling.stream?.source === id) dropSource(replica, turn, 'sourceSilent');
  if (replica.leader !== id || replica.role !== 'follower') return;
  loseLeader(replica, turn);
}
