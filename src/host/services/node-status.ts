import { decode, encode } from '../../common/codec/codec.ts';
import { type NodeStanding, standingShape } from '../../machines/services/node.ts';

/* What a server says of itself as a place for services, as it stands in its fact. */

export const noteOf = (standing: NodeStanding): string =>
  encode(standingShape, standing).toString('latin1');

/** Undefined: it runs none, or says it in words of a newer version. */
export function standingIn(note: string | undefined): NodeStanding | undefined {
  if (note === undefined) return undefined;
  try {
    return decode(standingShape, Buffer.from(note, 'latin1'));
  } catch {
    return undefined;
  }
}
