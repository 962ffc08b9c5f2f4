import { decode, encode } from '../../common/codec/codec.ts';
import { type NodeStatus, nodeStatusCodec } from '../../machines/services/node.ts';

/* Encodes a node's status for `note`, the application data field of its gossip. */

export const encodeNodeStatus = (status: NodeStatus): string =>
  encode(nodeStatusCodec, status).toString('latin1');

/** Returns undefined if the node runs no agent or uses the format of a newer version. */
export function decodeNodeStatus(encodedStatus: string | undefined): NodeStatus | undefined {
  if (encodedStatus === undefined) return undefined;
  try {
    return decode(nodeStatusCodec, Buffer.from(encodedStatus, 'latin1'));
  } catch {
    return undefined;
  }
}
