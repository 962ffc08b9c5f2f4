import { asBuffer } from '../../common/codec/byte-string.ts';
import type {
  PutEntriesRequest as WireRequest,
  PutEntriesRequest__Output as WireRequestRead,
} from '../generated/gossipraft/PutEntriesRequest.ts';
import { type ChunkAssembler, chunkMaxBytes, splitIntoChunks } from './chunks.ts';
import { MalformedMessage } from './validate.ts';

export const isChunked = ([command, other]: readonly Uint8Array[]): boolean =>
  command !== undefined && other === undefined && command.length > chunkMaxBytes;

/** Encodes commands as one request, or a single oversized command as several chunks. */
export function* writeCommands(
  request: Omit<WireRequest, 'commands' | 'piece'>,
  commands: readonly Uint8Array[],
): Generator<WireRequest> {
  const [command] = commands;
  if (command === undefined || !isChunked(commands)) {
    yield { commands: commands.map(asBuffer), ...request };
    return;
  }
  for (const { bytes, piece } of splitIntoChunks(command)) {
    yield { ...request, commands: [asBuffer(bytes)], piece };
  }
}

/**
 * Returns a request's commands, or undefined while chunks are missing. Throws a MalformedMessage if
 * it is invalid.
 */
export function readCommands(
  { requestId, commands, piece }: WireRequestRead,
  assembler: ChunkAssembler,
): Uint8Array[] | undefined {
  if (piece === null) {
    assembler.drop();
    return commands;
  }
  const [chunk] = commands;
  if (chunk === undefined || commands.length > 1) {
    throw new MalformedMessage(`a chunked request must have one command, got ${commands.length}`);
  }
  const command = assembler.add(String(requestId), chunk, piece);
  return command === undefined ? undefined : [command];
}
