import assert from 'node:assert/strict';
import { readFact, writeFact } from '../../../src/transport/wire/fact.ts';
import { at, fact } from '../../consensus/fixtures.ts';
import type { Case } from '../../fixtures/cases.ts';

export const factCases: readonly Case[] = [
  {
    title:
      'the cached encoding of a gossip fact is not reused for a later fact from the same server',
    run: () => {
      const facts = [1, 2].map(sequence => fact('n1', { sequence, durable: at(1, sequence) }));
      const decodedPositions = facts.map(writeFact).map(bytes => readFact(bytes).durable);
      assert.deepEqual(decodedPositions, [at(1, 1), at(1, 2)]);
    },
  },
];
