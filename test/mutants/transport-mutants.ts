import { inFile, type Mutant, mutant } from './mutant.ts';
import { tlsMutants } from './tls-mutants.ts';

const chunks = 'transport/wire/chunks.ts';

/** Mutants of TLS, message chunking, stream ownership and buffer retention. */
export const transportMutants: readonly Mutant[] = [
  ...tlsMutants,

  mutant(
    'small payloads retain their entire network buffers',
    inFile(
      'consensus/state/copy-payloads.ts',
      'usedBytes >= bufferUsageMin * retainedBytes',
      'usedBytes <= retainedBytes',
    ),
  ),
  mutant(
    'a chunk is accepted at the wrong offset',
    inFile(chunks, '||\n      offset !== this.#receivedBytes', ''),
  ),
  mutant(
    'chunks of different entries are joined',
    inFile(
      chunks,
      'payloadId !== this.#payloadId ||\n      totalBytes !== this.#totalBytes ||\n      offset',
      'offset',
    ),
  ),
  mutant(
    'both halves of a split message carry the same previous position',
    inFile('transport/wire/messages.ts', '    prev = entries.at(-1) ?? prev;\n', ''),
  ),
  mutant(
    'queued replies of an old stream are sent on the new stream',
    inFile('transport/peer/pull-replies.ts', '    this.#queuedReplies = [];\n', ''),
    inFile('transport/peer/pull-replies.ts', '    this.#chunks = undefined;\n', ''),
  ),
  mutant(
    'a peer with the same server ID takes over the stream of a member',
    inFile(
      'transport/peer/inbound-streams.ts',
      '    if (this.#conflictsWithMember(sender)) {\n',
      '    if (this.#conflictsWithMember(sender) && this.#peers.size < 0) {\n',
    ),
  ),
  mutant(
    'a vote reply is sent to a cancelled call',
    inFile(
      'transport/peer/inbound-streams.ts',
      'if (index >= 0) votes.splice(index, 1);',
      'if (index < 0) votes.splice(index, 1);',
    ),
  ),
];
