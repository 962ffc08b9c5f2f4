import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import type { LogReadOptions } from '../../src/sdk/client/journal/journal-entries.ts';
import { Random } from '../../src/simulation/core/random.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { entriesPerStream, FilledJournal, toStreamName } from './filled-journal.ts';

type Read = (journal: FilledJournal, random: Random) => LogReadOptions & { limit: number };

const pickSeq = ({ entryCount }: FilledJournal, random: Random, share = 0.5): number =>
  1 + random.below(share * entryCount);

const reads: Readonly<Record<string, Read>> = {
  'A stream of 100 entries': ({ entryCount }, random) => ({
    stream: toStreamName(random.below(entryCount / entriesPerStream)),
    limit: entriesPerStream,
  }),
  '100 entries by a prefix of most streams': (journal, random) => ({
    prefix: 'orders/',
    from: pickSeq(journal, random),
    limit: 100,
  }),
  '10 entries by a prefix of few streams': (journal, random) => ({
    prefix: 'refunds/',
    from: pickSeq(journal, random),
    limit: 10,
  }),
  'The only entry of a prefix': () => ({ prefix: 'customers/9/', limit: 1 }),
  'The first entry since a time': ({ startMs, endMs }, random) => ({
    since: new Date(startMs + random.below(0.9 * (endMs - startMs))),
    limit: 1,
  }),
  'One old entry': (journal, random) => ({ from: pickSeq(journal, random, 1), limit: 1 }),
};

const callers = 8;
const [rounds, readsPerRound] = [8, 64];
/** More reads would find their neighbours' pages in the cache. */
const coldReadsPerRound = 16;

/**
 * `npm run bench -- journal [--entries N] [--bytes N] [--files]` compares the cost of reads on two
 * journals, one ten times the size of the other. With `--files`, each entry has its own archive file.
 */
export async function benchJournal(...args: string[]): Promise<void> {
  const text = { type: 'string' } as const;
  const options = { entries: text, bytes: text, files: { type: 'boolean' } } as const;
  const { entries, bytes, files = false } = parseArgs({ args, options }).values;
  const entryCount = Number(entries ?? (files ? 30_000 : 5_000_000));
  const entryBytes = Number(bytes ?? (files ? 190 : 2000));
  const scope = new TeardownScope();
  try {
    const journals: FilledJournal[] = [];
    for (const count of [entryCount / 10, entryCount])
      journals.push(await FilledJournal.create(scope, count, entryBytes, files));
    const [small, large] = journals.map(journal => journal.describe());
    console.log(`| Server's CPU time in µs (kB read, ms per read) | ${small} | ${large} | Ratio |`);
    console.log('|---|--:|--:|--:|');
    for (const isCold of files ? [false] : [false, true])
      for (const [name, read] of Object.entries(reads)) await compare(journals, name, read, isCold);
    const peaks = journals.map(journal => journal.readPeakMebibytes());
    printRow(
      'Peak memory in MiB',
      peaks,
      peaks.map(peak => peak.toFixed(0)),
    );
  } finally {
    await scope.end();
  }
}

async function compare(
  journals: readonly FilledJournal[],
  name: string,
  read: Read,
  isCold: boolean,
): Promise<void> {
  const count = isCold ? coldReadsPerRound : readsPerRound;
  const createRandom = (): Random => new Random(isCold ? 2 : 1);
  const sides = journals.map(journal => ({
    journal,
    random: createRandom(),
    cpuUs: 0,
    bytes: 0,
    timeMs: 0,
  }));
  const run = async (journal: FilledJournal, random: Random, total: number): Promise<void> => {
    const call = async (): Promise<void> => {
      for (let done = 0; done < total / callers; done += 1) {
        const options = read(journal, random);
        assert.equal((await journal.client.log.read(options)).entries.length, options.limit);
      }
    };
    await Promise.all(Array.from({ length: callers }, call));
  };
  for (const journal of journals) {
    // The warm-up makes the same reads, which brings their data into the page cache.
    if (isCold) journal.evictFiles();
    else await run(journal, createRandom(), rounds * count);
  }
  // Alternating gives both journals the same share of the machine's slow periods.
  for (let round = 0; round < rounds; round += 1) {
    for (const side of sides) {
      const { journal } = side;
      const [cpuUs, bytes, startMs] = [journal.readCpuUs(), journal.readBytes(), performance.now()];
      await run(journal, side.random, count);
      side.timeMs += ((performance.now() - startMs) * callers) / (rounds * count);
      side.cpuUs += (journal.readCpuUs() - cpuUs) / (rounds * count);
      side.bytes += (journal.readBytes() - bytes) / (rounds * count);
    }
  }
  printRow(
    `${name}${isCold ? ', cold' : ''}`,
    sides.map(({ cpuUs }) => cpuUs),
    sides.map(
      ({ cpuUs, bytes, timeMs }) =>
        `${cpuUs.toFixed(0)} (${(bytes / 1000).toFixed(0)}, ${timeMs.toFixed(1)})`,
    ),
  );
}

function printRow(name: string, [small = 0, large = 0]: number[], cells: string[]): void {
  console.log(`| ${name} | ${cells.join(' | ')} | ${(large / small).toFixed(2)} |`);
}
