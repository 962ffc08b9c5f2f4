import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

type Page = { readonly entries: readonly { readonly seq: number; readonly data: unknown }[] };

const batchSize = 50;
const batchCount = 60;

/** Reads the journal from one server, or from the leader. Returns undefined if it is incomplete. */
async function readAll(cluster: TestCluster, server = ''): Promise<string | undefined> {
  const found: unknown[] = [];
  while (found.length < batchSize * batchCount) {
    // A server that is catching up returns short pages, and later entries follow these.
    const limit = Math.min(1000, batchSize * batchCount - found.length);
    const path = `/v1/entries?from=${found.length + 1}&limit=${limit}${server}`;
    const { status, body } = await cluster.get<Page>(path);
    if (status !== 200 || body.entries.length === 0) return undefined;
    const isInOrder = body.entries.every(({ seq }, index) => seq === found.length + index + 1);
    if (!isInOrder) throw new Error('the response skips or renumbers entries');
    found.push(...body.entries.map(({ data }) => data));
  }
  return JSON.stringify(found);
}

/** Ways to corrupt or delete one file of a data directory. */
const corruptions: readonly (readonly [string, RegExp, (content: Buffer) => Buffer | undefined])[] =
  [
    ['a deleted archive file', /\.jrn$/, () => undefined],
    ['a partly zeroed archive file', /\.jrn$/, content => content.fill(0, 100, 600)],
    ['a deleted log file', /\.wal$/, () => undefined],
    ['a log file with a zeroed header', /\.wal$/, content => content.fill(0, 0, 96)],
    ['a truncated log file', /\.wal$/, content => content.subarray(0, 300)],
    ['a snapshot with a flipped bit', /\.snap(shot)?$/, content => content.fill(0x55, 60, 61)],
  ];

test.serial(
  'a server restarted with a corrupt or missing log, snapshot or archive file recovers and never returns wrong data',
  async t => {
    t.timeout(300_000);
    const limits = { snapshotIntervalBytes: 60_000 };
    const cluster = await TestCluster.start(t, { limits });
    const appendedEntries: unknown[] = [];
    for (let batch = 0; batch < batchCount; batch += 1) {
      const objects = Array.from({ length: batchSize }, (_, index) => ({
        batch,
        place: index,
        text: 'x'.repeat(40),
      }));
      t.is((await cluster.put(objects)).status, 200);
      appendedEntries.push(...objects);
    }
    const expected = JSON.stringify(appendedEntries);
    t.is(await readAll(cluster), expected);
    const folder = join(cluster.folder, 'data', 'n1');
    for (const [label, pattern, corrupt] of corruptions) {
      await cluster.kill('n1');
      const names = readdirSync(folder).filter(name => pattern.test(name));
      t.true(names.length > 0, `${label}: a matching file exists`);
      const path = join(folder, names.toSorted((a, b) => (a < b ? -1 : 1)).at(-1) ?? '');
      const broken = corrupt(readFileSync(path));
      if (broken === undefined) rmSync(path);
      else writeFileSync(path, broken);
      cluster.startServer('n1');
      t.is(await readAll(cluster), expected, `${label}: a linearizable read`);
      const repaired = await until(`the repair of ${label}`, () => readAll(cluster, '&server=n1'));
      t.is(repaired, expected, label);
      await until(`GREEN health after ${label}`, async () => {
        const { health } = await cluster.view();
        return health === 'GREEN';
      });
      t.is((await cluster.put([{ more: label }])).status, 200);
    }
  },
);

test.serial(
  'journal entries that are corrupt on all servers appear in the health report, and only reads of them return 503',
  async t => {
    const cluster = await TestCluster.start(t, { limits: { snapshotIntervalBytes: 30_000 } });
    const objects = Array.from({ length: batchSize }, (_, index) => ({
      place: index,
      text: 'x'.repeat(40),
    }));
    for (let batch = 0; batch < batchCount; batch += 1) await cluster.put(objects);
    const findOldestArchive = (id: string): { path: string; lastSeq: number; name: string } => {
      const folder = join(cluster.folder, 'data', id);
      const names = readdirSync(folder).filter(name => name.endsWith('.jrn'));
      const name = names.find(file => /^entries-\d+-1-/.test(file)) ?? '';
      return { name, path: join(folder, name), lastSeq: Number(name.split('-')[3]) };
    };
    const files = await until('archives', () => {
      const found = cluster.ids.map(findOldestArchive);
      return found.every(({ name }) => name !== '') ? found : undefined;
    });
    await cluster.kill(...cluster.ids);
    for (const { path } of files) writeFileSync(path, readFileSync(path).fill(0, 100, 600));
    for (const id of cluster.ids) cluster.startServer(id);
    await cluster.leader();
    const lastSeq = Math.max(...files.map(file => file.lastSeq));
    const { health, reason } = await until('the health report to name the files', async () => {
      const view = await cluster.view();
      // A server that gets a part of its damaged block from a peer has a copy with another name.
      const isNamed = view.members.every(
        ({ damaged_files: [name = ''] }) =>
          /^entries-\d+-1-/.test(name) && view.reason.includes(name),
      );
      // Also wait for a leader, because a brief disk stall can cause an election.
      return isNamed && view.leader !== null ? view : undefined;
    });
    t.is(health, 'YELLOW', reason);
    const corruptRead = await cluster.get<{ code: string }>('/v1/entries?from=1');
    t.deepEqual([corruptRead.status, corruptRead.body.code], [503, 'unreadable']);
    const { status, body } = await cluster.get<Page>(`/v1/entries?from=${lastSeq + 1}&limit=1000`);
    t.is(status, 200);
    t.is(body.entries[0]?.seq, lastSeq + 1);
    t.is((await cluster.put([{ more: 1 }])).status, 200);
  },
);
