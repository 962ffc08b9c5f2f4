import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { restoreDirectory } from '../../../src/cli/backup/create-data-directory.ts';
import { inspectDirectory } from '../../../src/cli/backup/inspect-directory.ts';
import type { LogIndex, Term } from '../../../src/common/types.ts';
import { estimateFrameBytes } from '../../../src/formats/journal-batch.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { scanJournal } from '../../../src/host/journal/scan-journal.ts';
import { journalSlot } from '../../../src/machines/journal/state.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { archiveMagic } from '../../../src/storage/archive/archive-file.ts';
import { runCli } from '../../fixtures/cli-runner.ts';

const [batchCount, batchEntries] = [100, 10];
const encode = (firstSeq: number): Buffer =>
  Buffer.from(JSON.stringify(Array(batchEntries).fill({ batch: 10_000 + firstSeq })));
const frameBytes = estimateFrameBytes(encode(1).length, undefined);
const findFrame = (number: number): number => archiveMagic.length + number * frameBytes;

/** Creates a directory with entries 1 to 1,000 in one archive file, ten to a frame. */
async function createDirectory(t: ExecutionContext) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const directory = join(folder, 'n0');
  const state = createReplicatedState();
  state.appliedIndex = batchCount;
  const journal = { ...journalSlot.create(), lastSeq: batchCount * batchEntries };
  state.states = { ...state.states, [journalSlot.name]: journal };
  await restoreDirectory(
    directory,
    { clusterName: 'test', nodeId: 'n0' },
    {
      position: { term: 1 as Term, index: batchCount as LogIndex },
      state,
      batches: async function* () {
        for (let index = 1; index <= batchCount; index += 1) {
          const firstSeq = (index - 1) * batchEntries + 1;
          yield {
            index,
            term: 1,
            wallMs: 1,
            firstSeq,
            count: batchEntries,
            data: encode(firstSeq),
          };
        }
      },
      origin: 'here',
    },
  );
  const path = join(directory, readdirSync(directory).find(name => name.endsWith('.jrn')) ?? '');
  const original = readFileSync(path);
  const damage = (edit: (bytes: Buffer) => Buffer): void =>
    writeFileSync(path, edit(Buffer.from(original)));
  return { folder, directory, damage };
}

const flip = (bytes: Buffer, offset: number): Buffer =>
  bytes.fill(bytes.readUInt8(offset) ^ 1, offset, offset + 1);

/** Returns the missing ranges, and checks that every other entry is there and correct. */
async function listMissing(t: ExecutionContext, directory: string): Promise<string> {
  const gaps: string[] = [];
  let nextSeq = 1;
  for await (const chunk of scanJournal((await inspectDirectory(directory)).sources)) {
    if (chunk.type === 'gap') gaps.push(`${chunk.from}-${chunk.to}`);
    else if (!encode(nextSeq).equals(chunk.batch.data)) t.fail(`entry ${nextSeq} is wrong`);
    nextSeq = chunk.type === 'gap' ? chunk.to + 1 : nextSeq + chunk.batch.count;
  }
  t.is(nextSeq, batchCount * batchEntries + 1);
  return gaps.join(' ');
}

test('a flipped bit in any field of a frame loses only that frame', async t => {
  const { directory, damage } = await createDirectory(t);
  for (const offset of [...Array(50).keys(), frameBytes - 1]) {
    damage(bytes => flip(bytes, findFrame(10) + offset));
    t.is(await listMissing(t, directory), '101-110', `byte ${offset}`);
  }
});

test('each damaged range of a file is named, and the frames between them are saved', async t => {
  const { directory, damage } = await createDirectory(t);
  const edits: Record<string, (bytes: Buffer) => Buffer> = {
    '': bytes => flip(bytes, 0),
    '1-10 501-520 991-1000': bytes =>
      [0, 50, 51, 99].reduce((flipped, frame) => flip(flipped, findFrame(frame) + 60), bytes),
    // The checksum of the frame after the zeros continues one that is lost.
    '201-240': bytes => bytes.fill(0, findFrame(20) + 60, findFrame(22) + 60),
    '901-1000': bytes => bytes.subarray(0, findFrame(90) + 60),
  };
  for (const [expected, edit] of Object.entries(edits)) {
    damage(edit);
    t.is(await listMissing(t, directory), expected);
  }
});

test('a range is named once, although the state still has the position of each batch', async t => {
  const { directory, damage } = await createDirectory(t);
  damage(bytes => flip(flip(bytes, findFrame(10) + 60), findFrame(11) + 60));
  const { sources } = await inspectDirectory(directory);
  const { places } = getJournalState(sources.state);
  for (let index = 1; index <= batchCount; index += 1)
    places.add({ first: (index - 1) * batchEntries + 1, index, item: 0, isOfFailure: false });
  const gaps: string[] = [];
  for await (const chunk of scanJournal(sources))
    if (chunk.type === 'gap') gaps.push(`${chunk.from}-${chunk.to}`);
  t.deepEqual(gaps, ['101-120']);
});

test('export saves 990 of 1,000 entries after a flipped bit, names the rest, and fails', async t => {
  const { folder, directory, damage } = await createDirectory(t);
  damage(bytes => flip(bytes, findFrame(10) + 60));
  const file = join(folder, 'saved.jsonl');
  const { code, stderr } = await runCli(['export', directory, file]);
  t.is(code, 1);
  t.regex(stderr, /journal entries 101 to 110 are missing/);
  const lines = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map(line => JSON.parse(line));
  t.is(lines.filter(({ type }) => type === 'object').length, 990);
  t.deepEqual(
    lines.filter(({ type }) => type === 'missing'),
    [{ type: 'missing', from: 101, to: 110 }],
  );
});
