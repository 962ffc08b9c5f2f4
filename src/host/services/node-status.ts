import { decode, encode } from '../../common/codec/codec.ts';
import { type NodeStanding, standingShape } from '../../machines/services/node.ts';

/* Encodes a node's status for the `note` field of its gossip fact. */

export const noteOf = (standing: NodeStanding): string =>
  encode(standingShape, standing).toString('latin1');

/** Returns undefined if the node runs no agent or uses the format of a newer version. */
export function standingIn(note: string | undefined): NodeStanding | undefined {
  if (note === undefined) return undefined;
  try {
    return decode(standingShape, Buffer.from(note, 'latin1'));
  } catch {
    return undefined;
  }
}
