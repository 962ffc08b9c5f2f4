import { execFile } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

const run = promisify(execFile);

type Outcome = { readonly code: number; readonly output: string };

const cli = (...args: readonly string[]): Promise<Outcome> =>
  run(process.execPath, ['dist/main.js', ...args]).then(
    ({ stdout }) => ({ code: 0, output: stdout }),
    ({ code, stderr }: { code: number; stderr: string }) => ({ code, output: stderr }),
  );

test.serial(
  'the recover and "member add" commands rebuild a cluster with all its data after two of three servers lose their disks',
  async t => {
    // Force log compaction, so that some entries are in the archive.
    const limits = { snapshotIntervalBytes: 20_000, tailMaxBytes: 5000 };
    const cluster = await TestCluster.start(t, { limits });
    await cluster.send('PUT', '/v1/kv/greeting', 'hello');
    const writers = new Writers(cluster);
    await until('enough entries', () => writers.ackedCount > 200);
    await writers.stop();
    const entries = await cluster.entries();
    await until('n2 to catch up', async () => {
      const found = await cluster.entries('n2').catch(() => []);
      return found.length === entries.length;
    });
    const config = join(cluster.folder, 'n2.json');
    const directory = join(cluster.folder, 'data', 'n2');
    const inUse = await cli('recover', directory, '--config', config, '--yes');
    t.regex(inUse.output, /is in use by process \d+; stop that process/);
    const viewBefore = await cluster.view();
    await cluster.kill('n0', 'n1', 'n2');
    cluster.wipe('n0');
    cluster.wipe('n1');

    const dryRun = await cli('recover', directory, '--config', config, '--dry-run');
    t.is(dryRun.code, 0, dryRun.output);
    t.regex(dryRun.output, /server n2 of the cluster "gossip-raft" \(.+\), term \d+\n/);
    t.regex(
      dryRun.output,
      new RegExp(`journal entries +${entries.length}, up to ${entries.length}\n`),
    );
    t.regex(dryRun.output, /other members +n0, n1\n/);
    t.regex(dryRun.output, /only those servers can show whether there are any\n/);
    // A snapshot can happen to cover the last entry, which leaves no entry in doubt.
    const isAllCommitted = /entries up to (\d+) .*last entry +\1 of/s.test(dryRun.output);
    t.regex(
      dryRun.output,
      isAllCommitted ? /no uncommitted entries will be applied/ : /will be treated as committed/,
    );
    const unconfirmed = await cli('recover', directory, '--config', config);
    t.is(unconfirmed.code, 1);
    t.regex(unconfirmed.output, /stdin is not a terminal\. Nothing was changed\. Pass --yes/);

    t.notRegex(unconfirmed.output, /entriesMaxBytes/);
    const limitedConfig = join(cluster.folder, 'limited.json');
    const retention = { entriesMaxBytes: 8_000_000 };
    writeFileSync(
      limitedConfig,
      JSON.stringify({ ...JSON.parse(readFileSync(config, 'utf8')), retention }),
    );
    const limited = await cli('recover', directory, '--config', limitedConfig);
    t.regex(limited.output, /warning: retention\.entriesMaxBytes is 8000000 .* As the only voter/);

    const exportPath = join(cluster.folder, 'n2.lines');
    const exportResult = await cli('export', directory, exportPath);
    t.is(exportResult.code, 0, exportResult.output);
    const lines = readFileSync(exportPath, 'utf8').trim().split('\n');
    const objects = lines.map(line => JSON.parse(line)).filter(({ type }) => type === 'object');
    t.deepEqual(
      objects.map(({ seq, data }) => ({ seq, data })),
      entries.map(({ seq, data }) => ({ seq, data })),
    );

    const recoverResult = await cli('recover', directory, '--config', config, '--yes');
    t.is(recoverResult.code, 0, recoverResult.output);
    t.regex(recoverResult.output, /is now the only server of a new cluster \(.+\)/);
    cluster.startServer('n2');
    await until('n2 leads', async () => {
      const view = await cluster.view().catch(() => undefined);
      return view?.leader === 'n2';
    }).catch(error => {
      t.log(cluster.output('n2'));
      throw error;
    });
    const greeting = await cluster.send('GET', '/v1/kv/greeting');
    t.is(greeting.body, 'hello');

    const addresses = ['n0', 'n1'].map(id => cluster.addressOf(id));
    for (const { id, host, port } of addresses) {
      cluster.startServer(id);
      const addResult = await cli('member', 'add', id, `${host}:${port}`, '--config', config);
      t.is(addResult.code, 0, addResult.output);
    }
    await cluster.waitForMembership();
    const view = await cluster.waitForHealth('GREEN');
    t.not(view.cluster_id, viewBefore.cluster_id);
    t.is(view.members.filter(({ voter }) => voter).length, 3);
    const nextPut = await cluster.put([{ after: 'the recovery' }]);
    const first = nextPut.body['first'] as number;
    t.true(first > 1e15);
    for (const journal of await cluster.entriesPerServer())
      t.like(journal, [...entries, { seq: first }]);
  },
);

test.serial(
  'export saves the readable entries of a corrupt data directory without modifying it, and recover keeps them on request',
  async t => {
    const limits = { snapshotIntervalBytes: 20_000, tailMaxBytes: 5000 };
    const cluster = await TestCluster.start(t, { count: 1, limits });
    const writers = new Writers(cluster);
    await until('enough entries', () => writers.ackedCount > 1000);
    await writers.stop();
    const entries = await cluster.entries();
    const directory = join(cluster.folder, 'data', 'n0');
    const exportWhileRunning = await cli('export', directory, join(cluster.folder, 'busy'));
    t.regex(exportWhileRunning.output, /is in use by process \d+/);
    await cluster.kill('n0');
    const archived = readdirSync(directory)
      .filter(name => name.endsWith('.jrn'))
      .sort((a, b) => Number(a.split('-')[1]) - Number(b.split('-')[1]));
    t.true(archived.length >= 2);

    const corrupt = join(cluster.folder, 'damaged');
    cpSync(directory, corrupt, { recursive: true });
    rmSync(join(corrupt, 'lock'), { force: true });
    const [deletedFile = ''] = archived;
    const [, , first, last] = deletedFile.split(/[-.]/).map(Number);
    rmSync(join(corrupt, deletedFile));
    const namesBefore = readdirSync(corrupt);
    const file = join(cluster.folder, 'n0.lines');
    const { code, output } = await cli('export', corrupt, file);
    t.is(code, 1);
    t.regex(output, /the data directory is corrupt, so the export is incomplete:/);
    t.regex(output, /journal entries \d+ to \d+ are missing/);
    t.deepEqual(readdirSync(corrupt), namesBefore);
    const lines = readFileSync(file, 'utf8')
      .trim()
      .split('\n')
      .map(line => JSON.parse(line));
    const found = new Map<number, unknown>();
    for (const { type, seq, data } of lines) if (type === 'object') found.set(seq, data);
    const gapRecords = lines.filter(({ type }) => type === 'missing');
    const isMissing = (seq: number): boolean =>
      gapRecords.some(gap => seq >= gap.from && seq <= gap.to);
    t.true(gapRecords.length > 0);
    for (const { seq, data } of entries) {
      if (isMissing(seq)) t.true(seq >= (first ?? 0) && seq <= (last ?? 0) && !found.has(seq));
      else t.deepEqual(found.get(seq), data, `object ${seq}`);
    }

    rmSync(join(corrupt, 'metadata.json'));
    const withoutMetadata = await cli('export', corrupt, join(cluster.folder, 'nameless.lines'));
    t.regex(
      withoutMetadata.output,
      /metadata\.json is missing, so the server and cluster are unknown/,
    );
    t.regex(withoutMetadata.output, /journal entries before \d+ are missing/);

    const config = join(cluster.folder, 'n0.json');
    const rejectedRecovery = await cli('recover', corrupt, '--config', config, '--yes');
    t.is(rejectedRecovery.code, 1, rejectedRecovery.output);
    t.deepEqual(
      readdirSync(corrupt),
      namesBefore.filter(name => name !== 'metadata.json'),
    );

    const damagedPath = join(directory, archived[1] ?? '');
    const bytes = readFileSync(damagedPath);
    const at = bytes.length >> 1;
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    writeFileSync(damagedPath, bytes);
    const recover = (...flags: string[]) =>
      cli('recover', directory, '--config', config, '--yes', ...flags);
    const refusal = (await recover()).output;
    const [, firstLost, lastLost] =
      /entries (\d+) to (\d+) cannot be read .*--allow-journal-loss/.exec(refusal) ?? [];
    t.truthy(firstLost, refusal);
    const recovery = await recover('--allow-journal-loss');
    t.is(recovery.code, 0, recovery.output);
    cluster.startServer('n0');
    const readEntry = (seq: number) => cluster.get(`/v1/entries?from=${seq}&limit=1`);
    await until('the new cluster', async () => (await readEntry(1)).status === 200);
    t.like((await readEntry(Number(firstLost))).body, { code: 'unreadable' });
    t.like((await readEntry(Number(lastLost) + 1)).body, { entries: [entries[Number(lastLost)]] });
  },
);
