import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspectDirectory } from '../../src/cli/backup/inspect-directory.ts';
import { isHole } from '../../src/formats/journal-batch.ts';
import { getJournalState, readLogEntries } from '../../src/host/journal/journal-reader.ts';
import { timeToleranceMs } from '../../src/host/retention/journal-limits.ts';
import { decodeCommand } from '../../src/machines/runtime/command.ts';
import { listArchive } from '../fixtures/archive-files.ts';
import type { SteppedClock } from '../fixtures/clock-step.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import type { Round } from './level-13-scenario.ts';
import { centuryMs, writeTrimmedStreams } from './level-16-scenario.ts';
import { writeAgedStreams } from './level-17-scenario.ts';
import { writeDoomedStreams } from './level-19-scenario.ts';
import { RecordingClient } from './scenario.ts';
import { dataDirectory } from './stored-data.ts';

/*
 * Makes the leader expire, trim, redate and purge entries while a release's data is recorded. The
 * limits on the whole journal cause `expire` only while there is no rule, and otherwise `trimGroup`.
 */

/** Above 1 MiB, or a purge would merge such a file with the trimmed streams after it. */
const fileBytes = 1_100_000;

/** Each limit removes one more of the large entries that `writeOldEntries` leaves. */
export const retentionSettings = {
  snapshot: { entriesMaxBytes: 3 * fileBytes },
  tail: { entriesMaxBytes: 2 * fileBytes },
  groups: { entriesMaxBytes: fileBytes },
};

const inspect = (cluster: TestCluster) => inspectDirectory(dataDirectory(cluster));
const readJournal = async (cluster: TestCluster) =>
  getJournalState((await inspect(cluster)).sources.state);

/** Writes the first four archive files: entry 1, entry 2, entries 3 and 4, and the streams that are trimmed. */
export async function writeOldEntries(http: RecordingClient): Promise<void> {
  for (const name of Object.keys(retentionSettings)) {
    if (name === 'groups') await http.send('POST /put_all?stream=outlasting/a', [{ name }]);
    await http.send(`POST /put_all?stream=expired-${name}`, [{ text: 'x'.repeat(fileBytes) }]);
    await http.send('POST /v1/snapshots', {});
  }
  await writeTrimmedStreams(http);
  await writeAgedStreams(http);
  await writeDoomedStreams(http);
  await openQuietConsumer(http, 'snapshot', 1);
  await http.send('POST /v1/snapshots', {});
}

export const waitForExpiry = (cluster: TestCluster, seq: number): Promise<unknown> =>
  until(`entry ${seq} to expire`, async () => (await readJournal(cluster)).expiredBefore > seq);

/** Removes all rules. Returns a function that sets them again, and adds one that keeps entry 3. */
export async function suspendRules(http: RecordingClient): Promise<() => Promise<void>> {
  type Rule = { prefix: string; max_age_ms: number; max_bytes?: number };
  const { rules } = await http.send<{ rules: Rule[] }>('GET /v1/retention');
  for (const { prefix } of rules) await http.send(`DELETE /v1/retention?prefix=${prefix}`);
  return async () => {
    for (const { prefix, max_age_ms: maxAgeMs, max_bytes: maxBytes } of rules)
      await http.send('PUT /v1/retention', { prefix, maxAgeMs, maxBytes });
    await http.send('PUT /v1/retention', { prefix: 'outlasting/', maxAgeMs: centuryMs });
  };
}

/** Waits until the limit has taken entry 4 from the streams without a rule. */
export const waitForTrimOfRest = (cluster: TestCluster): Promise<unknown> =>
  until('the trim of entry 4', async () =>
    (await readJournal(cluster)).groupFloors.some(({ prefix, before }) => !prefix && before === 5),
  );

/** The leader marks this consumer as quiet when entry `next`, of another stream, expires. */
export async function openQuietConsumer(http: RecordingClient, name: Round, next: number) {
  const then = [{ op: 'open_consumer', name: `${name}-quiet`, stream: `quiet-${name}`, next }];
  await http.send('POST /v1/txn', { then });
}

/** Appends entries around a step of the server's clock, until the leader redates one. */
export async function redateEntry(cluster: TestCluster, clock: SteppedClock): Promise<void> {
  const countRanges = async () => (await readJournal(cluster)).redated.length;
  const http = new RecordingClient(cluster);
  const countBefore = await countRanges();
  const isRedated = async (): Promise<boolean> => {
    clock.setOffset(-2 * timeToleranceMs);
    await sleep(500);
    // For a moment, entries still get the wrong time.
    clock.setOffset(0);
    await sleep(40);
    await http.send('POST /put_all?stream=redated', [{}]);
    await sleep(1000);
    return (await countRanges()) > countBefore;
  };
  await until('a redated entry', isRedated, 120_000);
}

/**
 * Throws unless the archive has a compressed file and a hole, and the log after the snapshot every
 * name of levels 16 to 19.
 */
export async function checkRecordedLog(cluster: TestCluster): Promise<void> {
  const { sources, snapshot, position } = await inspect(cluster);
  const { archive } = sources;
  let commands = '';
  for await (const { kind, payload } of readLogEntries(sources, snapshot.index + 1, position.index))
    if (kind !== 'noop') commands += JSON.stringify(decodeCommand(payload));
  const operations = [
    ...'trimStreams setRule expire redate markQuiet endGroup failConsumer'.split(' '),
    ...'appendTraced setSizedRule trimGroup'.split(' '),
    ...'deleteStream spareConsumers declareLost'.split(' '),
  ];
  const names = [
    ...operations.map(name => `journal.${name}`),
    'keys.number',
    'jobs.guard',
    'jobs.steerEarlier',
    'jobs.cleanEarlier',
    'auth.recordBackupKind',
  ];
  const missing = names.filter(name => !commands.includes(`"${name}"`));
  assert.ok(
    missing.length === 0,
    `the log after the snapshot lacks ${missing.join(', ')}. A slow server takes extra snapshots, so record on an idle machine.`,
  );
  assert.ok(
    listArchive(dataDirectory(cluster)).some(({ sizeBytes, plainBytes }) => sizeBytes < plainBytes),
    'no archive file is compressed',
  );
  for await (const batch of archive.read(archive.firstSeq ?? 1)) if (isHole(batch)) return;
  assert.fail('no archive file has a hole');
}
