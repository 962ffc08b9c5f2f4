import { inFile, type Mutant, mutant } from './mutant.ts';

const pieces = 'transport/wire/chunks.ts';

/** Mutants of message chunking, stream ownership and buffer retention. */
export const transportMutants: readonly Mutant[] = [
  mutant(
    'small payloads retain their entire network buffers',
    inFile(
      'consensus/state/copy-payloads.ts',
      'usedBytes >= usedFractionMin * heldBytes',
      'usedBytes <= heldBytes',
    ),
  ),
  mutant(
    'a chunk is accepted at the wrong offset',
    inFile(pieces, ' || offset !== this.#bytes', ''),
  ),
  mutant(
    'chunks of different entries are joined',
    inFile(pieces, 'name !== this.#name || totalBytes !== this.#totalBytes || offset', 'offset'),
  ),
  mutant(
    'both halves of a split message carry the same previous position',
    inFile('transport/wire/messages.ts', '    prev = entries.at(-1) ?? prev;\n', ''),
  ),
  mutant(
    'queued replies of an old stream are sent on the new stream',
    inFile('transport/peer/pull-replies.ts', '    this.#waiting = [];\n', ''),
    inFile('transport/peer/pull-replies.ts', '    this.#parts = undefined;\n', ''),
  ),
  mutant(
    'a peer with the same server ID takes over the stream of a member',
    inFile(
      'transport/peer/inbound-streams.ts',
      '    if (this.#isMembersName(sender)) {\n',
      '    if (this.#isMembersName(sender) && this.#peers.size < 0) {\n',
    ),
  ),
  mutant(
    'a vote reply is sent to a cancelled call',
    inFile(
      'transport/peer/inbound-streams.ts',
      'if (place >= 0) votes.splice(place, 1);',
      'if (place < 0) votes.splice(place, 1);',
    ),
  ),
];
