import { isDeepStrictEqual } from 'node:util';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { supportedFeatureLevel } from '../../common/feature-levels.ts';
import type { Term } from '../../common/types.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import type { Timers } from '../../host/core/environment.ts';
import { HolesStateSearch } from '../../host/journal/holes-state.ts';
import {
  firstRetainedSeq,
  getJournal,
  getJournalState,
  readBatches,
} from '../../host/journal/journal-reader.ts';
import { findLaterHoles, recordLaterTrims } from '../../host/journal/later-trims.ts';
import { scanReplayedJournal } from '../../host/journal/scan-journal.ts';
import { findEntryStart } from '../../host/journal/trimmed-entries.ts';
import { listLostParts } from '../../machines/journal/lost-ranges.ts';
import { captureBackup } from '../../machines/runtime/encoding/snapshot-records.ts';
import { applyEntry } from '../../machines/runtime/replicated-state.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { MemoryStore } from '../../storage/log/memory-store.ts';
import type { SimulatedDisk } from '../cluster/disk.ts';
import type { Environment } from '../cluster/environment.ts';
import { offlineHooks } from '../cluster/file-hooks.ts';
import { assertInvariant } from '../core/failure.ts';
import { type Backup, collect, Generation } from '../restore/generation.ts';
import { SimulatedClient } from '../workloads/client.ts';
import { findSilentLoss } from './journal-checks.ts';
import { createAppend } from './journal-writes.ts';

const appendCount = 5;
const offlineTimers = { yieldToEventLoop: () => Promise.resolve() } as Timers;

/** Reads a stopped server's directory as `recover --declare-lost` does. Resolves to undefined if that would refuse. */
export async function readForRecovery(
  disk: SimulatedDisk,
  { checker, coverage }: Environment,
): Promise<Backup | undefined> {
  // All of this must be read before the server starts again.
  const content = disk.recover();
  const state = disk.load(supportedFeatureLevel);
  const archive = disk.archive.copy().open(offlineHooks);
  const log = new MemoryStore({ persisted: () => undefined, failed: () => undefined }, content);
  const snapshotLastSeq = getJournal(state).lastSeq;
  let position = disk.snapshotPosition;
  const search = new HolesStateSearch({ state, archive });
  for (const entry of content.entries) {
    if (entry.index !== state.appliedIndex + 1) continue;
    applyEntry(state, entry);
    search.observe();
    position = { term: entry.term, index: entry.index };
  }
  const term = (Math.max(disk.term, position.term) + 1) as Term;
  const sources = { state, log, archive, timers: offlineTimers };
  const chunks = await collect(scanReplayedJournal(sources, snapshotLastSeq));
  await archive.close();
  const journal = chunks.flatMap(chunk => (chunk.type === 'batch' ? [chunk.batch] : []));
  if (position.index === 0 || journal.length < chunks.length) return undefined;
  if (archive.lastSeq > getJournal(state).lastSeq) coverage.increment('recovery during a download');
  for (const batch of journal) {
    // The end of the log need not be committed, but the state has applied it.
    const mismatch =
      batch.firstSeq <= snapshotLastSeq
        ? checker.journal?.findMismatch(
            batch,
            ({ seq, stream }) =>
              seq < findEntryStart(getJournalState(state), stream) ||
              listLostParts(getJournalState(state), { firstSeq: seq, lastSeq: seq }).length > 0,
          )
        : batch.term !== log.entryAt(batch.index)?.term &&
          `has entry ${batch.firstSeq} of another log`;
    assertInvariant(!mismatch, `a recovered journal ${mismatch}`);
  }
  const holes = await findLaterHoles(state, chunks, search.missing === undefined);
  if (holes !== undefined) coverage.increment('recovery with the holes of a later state');
  recordLaterTrims(sources, holes);
  const committed = checker.stateChecker.journal.slice(0, snapshotLastSeq);
  const silentLoss = findSilentLoss(getJournalState(state), journal, committed);
  assertInvariant(silentLoss === undefined, `a recovered journal ${silentLoss}`);
  return { position: { term, index: position.index }, records: [...captureBackup(state)], journal };
}

/** Starts a single server on a recovered directory, and checks that it keeps what it acknowledges. */
export async function assertRecovers(
  backup: Backup,
  { options, coverage }: Environment,
): Promise<void> {
  const generation = new Generation(
    1,
    { ...options, serverCount: 1, level: supportedFeatureLevel, upgradesAtMs: [], faultKinds: [] },
    coverage,
  );
  const { env, servers } = generation;
  await generation.restore(backup);
  const acknowledged: string[] = [];
  const client = new SimulatedClient(0, servers, env, name => ({
    transaction: singleOperation(createAppend('recovered', name)),
    done: () => acknowledged.push(JSON.stringify(`${name}.0`)),
  }));
  client.readShare = 0;
  for (const server of servers) server.start();
  client.start();
  await generation.runFor(60_000, () => acknowledged.length === appendCount);
  client.stop();
  assertInvariant(
    acknowledged.length === appendCount,
    'liveness: a recovered server takes no writes',
  );
  const process = servers[0]?.process;
  assertInvariant(process !== undefined, 'a recovered server has stopped');
  let batches: readonly ArchivedBatch[] | undefined;
  env.flushPromises();
  process.host.retention
    .purgeAll()
    .then(async () => {
      batches = await collect(readBatches(process.sources, firstRetainedSeq(process.sources)));
    })
    .catch(({ message }: Error) => env.fail(`a recovered server fails: ${message}`));
  await generation.runFor(60_000, () => batches !== undefined);
  const stored = (batches ?? [])
    .filter(batch => batch.stream === 'recovered' && !isHole(batch))
    .flatMap(({ data }) => splitJsonArray(data).map(text => Buffer.from(text).toString()));
  assertInvariant(
    isDeepStrictEqual(stored, acknowledged),
    `a recovered server returns ${stored.length} of ${appendCount} acknowledged entries`,
  );
  coverage.increment('recovered server kept its appends');
}
