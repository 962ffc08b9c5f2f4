import assert from 'node:assert/strict';
import type { BatchSelection } from '../../../src/common/journal-filter.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { IndexedArchive, type NewBatch, times } from './indexed-archive.ts';

const names = ['a', 'a/1', 'a/2', 'ab', 'b', 'é/😀', 'é/\uffff', 'z'.repeat(256)] as const;
const pickStream = (random: Random): string =>
  random.chance(0.6) ? random.pick(names) : `n/${random.below(2000)}`;

/** Changes and damages an archive at random, and compares its reads with a scan. */
export async function checkIndexedReads(seed: number): Promise<void> {
  const [random, subject] = [new Random(seed), await IndexedArchive.create()];
  let [wallMs, repeatCount] = [1_000_000, 0];
  let stream: string | undefined;
  const createBatch = (): NewBatch => {
    // The clock also goes back.
    wallMs += random.below(30) - 10;
    // Runs of one stream form blocks.
    if (repeatCount-- <= 0) {
      stream = random.chance(0.1) ? undefined : pickStream(random);
      repeatCount = random.chance(0.02) ? random.below(150) : 0;
    }
    return { stream, wallMs, count: random.chance(0.8) ? 1 : 1 + random.below(9) };
  };
  for (let step = 0; step < 32; step += 1) {
    if (step === 8) subject.startCompressing();
    // A large file has too many leaves for a prefix, and many files have two levels above them.
    const isLarge = step % 16 === 3;
    for (let count = isLarge ? 1 : random.pick([1, 2, 30]); count > 0; count -= 1)
      await subject.addFile(times(isLarge ? 4000 : 1 + random.below(12), createBatch));
    const indexing = subject.archive.indexAhead();
    if (random.chance(0.5)) await indexing;
    await disturb(random, subject, `seed ${seed}, step ${step}`);
    for (let count = 0; count < 6; count += 1) {
      const [selection, limit] = [
        pickSelection(random, subject, wallMs),
        random.pick([1, 30, 900]),
      ];
      await subject.check(selection, limit, `seed ${seed}, step ${step}`);
    }
  }
  await subject.archive.close();
}

async function disturb(random: Random, subject: IndexedArchive, label: string): Promise<void> {
  if (random.chance(0.15)) await upgrade(random, subject);
  if (random.chance(0.15)) {
    const secret = `erased/${subject.archive.lastSeq}`;
    await subject.addFile([{ stream: secret }, { stream: 'a' }]);
    await subject.erase(random.chance(0.5) ? `n/${random.below(2000)}` : secret);
    await subject.erase(secret);
    assert.deepEqual(subject.findText(secret), [], label);
  }
  if (random.chance(0.1) && subject.archive.files.length > 1) await subject.dropOldestFile();
  for (const path of subject.runPaths.filter(() => random.chance(0.01))) {
    if (random.chance(0.3)) subject.disk.remove(path);
    else if (subject.disk.getSize(path) > 0) flipBit(random, subject, path);
  }
  if (random.chance(0.15))
    await subject.restart(random.chance(0.3) ? subject.disk.afterPowerLoss(random) : undefined);
}

async function upgrade(random: Random, subject: IndexedArchive): Promise<void> {
  await subject.restartAfterUpgrade();
  if (random.chance(0.5)) void subject.archive.indexAhead();
}

function pickSelection(random: Random, subject: IndexedArchive, nowMs: number): BatchSelection {
  const all = subject.toSelection({});
  const pickSeq = (): number => all.firstSeq + random.below(all.lastSeq - all.firstSeq + 1);
  const pickTime = (): number | undefined =>
    random.chance(0.2) ? Math.floor(random.between(1_000_000, nowMs)) : undefined;
  const firstSeq = random.chance(0.5) ? all.firstSeq : pickSeq();
  const filter = random.pick<Partial<BatchSelection>>([
    {},
    { stream: pickStream(random) },
    { stream: pickStream(random) },
    { prefix: random.pick(['', 'a', 'a/', 'n/', 'n/1', 'n/19', 'é/', 'q']) },
    { prefix: random.pick(['', 'a', 'n/']) },
  ]);
  return {
    ...filter,
    firstSeq,
    lastSeq: random.chance(0.5) ? all.lastSeq : Math.max(firstSeq, pickSeq()),
    sinceMs: pickTime(),
    untilMs: pickTime(),
    isDescending: random.chance(0.5),
  };
}

function flipBit(random: Random, subject: IndexedArchive, path: string): void {
  const content = subject.disk.content(path);
  const offset = random.below(content.length);
  content[offset] = (content[offset] ?? 0) ^ (1 << random.below(8));
  subject.disk.overwrite(path, content);
}
