import type { View } from '../../../src/consensus/index.ts';
import {
  JournalRepair,
  type JournalRepairOptions,
} from '../../../src/host/journal/journal-repair.ts';
import { readForRepair } from '../../../src/host/journal/journal-transfer.ts';
import { JournalFixture } from './journal-fixture.ts';

/** A server at the newest level, whose three archive files have the entries 1 to 4, 5 to 8 and 9 to 12. */
export async function createServer(batchesPerFile: 1 | 4 = 1): Promise<JournalFixture> {
  const server = await JournalFixture.create();
  server.raiseLevel();
  for (let file = 0; file < 3; file += 1) {
    for (let batch = 0; batch < batchesPerFile; batch += 1) server.post(4 / batchesPerFile);
    await server.save();
  }
  return server;
}

function after(_: number, run: () => void): () => void {
  const immediate = setImmediate(run);
  return () => clearImmediate(immediate);
}

export function createRepair(
  server: JournalFixture,
  store: JournalRepairOptions['store'],
): JournalRepair {
  const view = () => ({ peers: ['n1', 'n2'] }) as unknown as View;
  return new JournalRepair({
    host: { isStopped: false, view },
    sources: { ...server.sources, timers: { ...server.sources.timers, after } },
    store,
    observer: { journalRepairReported: () => undefined },
  });
}

export const fetchFrom = (n1: JournalFixture, n2 = n1): JournalRepairOptions['store'] => ({
  fetchEntries: (source, { firstSeq, lastSeq }, store) =>
    store(readForRepair((source === 'n1' ? n1 : n2).sources, firstSeq, lastSeq)),
});

export const noPeers = { fetchEntries: () => Promise.reject(new Error('unreachable')) };
