import { readFileSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { Random } from '../../../src/simulation/core/random.ts';
import { listArchive, listFrames } from '../../fixtures/archive-files.ts';
import { call } from '../../fixtures/cluster-operations.ts';
import { createAccessLog } from '../../fixtures/log-lines.ts';
import { type EntryBody, TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

/* `ARCHIVE_MIB` sets the size of the journal. For a large one, pass `--timeout 1h` to AVA. */

const [linesPerBatch, batchesPerPage, flipCount, writerCount] = [100, 20, 100, 8];
const batchCount = 45 * Number(process.env['ARCHIVE_MIB'] ?? 10);

/** Returns the seed of each batch, in the order of the journal. */
async function fill(cluster: TestCluster): Promise<number[]> {
  const seeds: number[] = [];
  const write = async (writer: number): Promise<void> => {
    for (let seed = writer; seed < batchCount; seed += writerCount) {
      const lines = createAccessLog(seed, linesPerBatch);
      const path = `/put_all?stream=logs/${writer}`;
      const { first } = await call<{ first: number }>(cluster, 'POST', path, lines);
      seeds[(first - 1) / linesPerBatch] = seed;
    }
  };
  await Promise.all(Array.from({ length: writerCount }, (_, writer) => write(writer)));
  await until(
    'every archive to be complete',
    async () => {
      await cluster.send('POST', '/v1/snapshots', '{}', { 'x-deadline-ms': '60000' });
      const ends = cluster.ids.map(id => listArchive(cluster.directoryOf(id)).at(-1)?.lastSeq);
      return ends.every(lastSeq => lastSeq === batchCount * linesPerBatch);
    },
    120_000,
  );
  return seeds;
}

/** Flips a bit in the block of each entry. Returns the paths of the damaged files. */
function flipBits(directory: string, seqs: readonly number[], random: Random): string[] {
  return listArchive(directory).flatMap(({ path, firstSeq, lastSeq }) => {
    const content = readFileSync(path);
    const frames = listFrames(content).filter(frame => seqs.includes(frame.firstSeq));
    for (const { start, end } of frames) {
      const offset = start + random.below(end - start);
      content.writeUInt8(content.readUInt8(offset) ^ (1 << random.below(8)), offset);
    }
    writeFileSync(path, content);
    return seqs.some(seq => seq >= firstSeq && seq <= lastSeq) ? [path] : [];
  });
}

/** Reads each page once. Returns the first that fails or is wrong. */
async function findBadPage(cluster: TestCluster, seeds: readonly number[], server = '') {
  for (let at = 0; at < seeds.length; at += batchesPerPage) {
    const lines = seeds
      .slice(at, at + batchesPerPage)
      .flatMap(seed => createAccessLog(seed, linesPerBatch));
    const path = `/v1/entries?from=${at * linesPerBatch + 1}&limit=${lines.length}${server}`;
    const { status, body } = await cluster.get<{ entries?: EntryBody[] }>(path);
    if (JSON.stringify(body.entries?.map(({ data }) => data)) !== JSON.stringify(lines))
      return `${path}: ${status} ${JSON.stringify(body).slice(0, 500)}`;
  }
  return undefined;
}

test('after 100 flipped bits on each of three servers, every page can be read and all files heal', async t => {
  const cluster = await TestCluster.start(t);
  const seeds = await fill(cluster);
  await cluster.kill(...cluster.ids);
  const random = new Random(1);
  const seqs = seeds.map((_, at) => ({ seq: at * linesPerBatch + 1, rank: random.next() }));
  seqs.sort((a, b) => a.rank - b.rank);
  const damagedPaths = cluster.ids.flatMap(id =>
    flipBits(
      cluster.directoryOf(id),
      seqs.splice(0, flipCount).map(({ seq }) => seq),
      random,
    ),
  );
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.leader();

  t.is(await findBadPage(cluster, seeds), undefined);
  const listPaths = () =>
    cluster.ids.flatMap(id => listArchive(cluster.directoryOf(id)).map(({ path }) => path));
  await until(
    'every damaged file to be replaced',
    () => !listPaths().some(path => damagedPaths.includes(path)),
    600_000,
  );
  await cluster.waitForHealth('GREEN');
  for (const id of cluster.ids) t.is(await findBadPage(cluster, seeds, `&server=${id}`), undefined);
  const files = listArchive(cluster.directoryOf('n0'));
  t.true(files.every(({ sizeBytes, plainBytes }) => sizeBytes < plainBytes / 4));
});
