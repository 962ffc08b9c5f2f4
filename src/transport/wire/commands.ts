import { asBuffer } from '../../common/codec/byte-string.ts';
import type {
  PutEntriesRequest as WireRequest,
  PutEntriesRequest__Output as WireRequestRead,
} from '../generated/gossipraft/PutEntriesRequest.ts';
import { type Assembly, partsOf, pieceMaxBytes } from './chunks.ts';
import { MalformedMessage } from './validate.ts';

/** Encodes commands as one request, or a single oversized command as several chunks. */
export function* writeCommands(
  request: Omit<WireRequest, 'commands' | 'piece'>,
  commands: readonly Uint8Array[],
): Generator<WireRequest> {
  const [command] = commands;
  if (command === undefined || commands.length > 1 || command.length <= pieceMaxBytes) {
    yield { commands: commands.map(asBuffer), ...request };
    return;
  }
  for (const { bytes, piece } of partsOf(command)) {
    yield { ...request, commands: [asBuffer(bytes)], piece };
  }
}

/**
 * Returns a request's commands, or undefined while chunks are missing. Throws a MalformedMessage if
 * it is invalid.
 */
export function readCommands(
  { requestId, commands, piece }: WireRequestRead,
  assembly: Assembly,
): Uint8Array[] | undefined {
  if (piece === null) {
    assembly.drop();
    return commands;
  }
  const [part] = commands;
  if (part === undefined || commands.length > 1) {
    throw new MalformedMessage(`a chunked request must have one command, got ${commands.length}`);
  }
  const whole = assembly.take(String(requestId), part, piece);
  return whole === undefined ? undefined : [whole];
}
