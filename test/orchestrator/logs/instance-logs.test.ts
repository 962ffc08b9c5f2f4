import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { sweepLogs } from '../../../src/cli/run/start-agent.ts';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { mebibyte } from '../../../src/common/types.ts';
import { InstanceLogs } from '../../../src/orchestrator/logs/instance-logs.ts';
import { maintainLog, rotateLogIfFull } from '../../../src/orchestrator/logs/log-files.ts';
import { LogReader } from '../../../src/orchestrator/logs/log-reader.ts';
import type { Driver, RunningInstance } from '../../../src/orchestrator/spec/driver.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';

/* Tests reading, rotation and retention of service logs. */

const dayMs = 24 * 60 * 60 * 1000;
const signal = new AbortController().signal;
const mock: Driver = {
  checkAvailability: async () => undefined,
  version: async () => '1',
  listRunning: async () => [],
  start: async () => ({}) as RunningInstance,
};

function createTempDir(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

function write(logs: InstanceLogs, instance: string, text: string): string {
  const path = logs.logPath(instance);
  mkdirSync(dirname(path), { recursive: true });
  appendFileSync(path, text);
  return path;
}

const texts = (lines: readonly { text: string }[]): string[] => lines.map(({ text }) => text);

const toSpec = (instance: string, service: string) => ({
  ...{ instance, epoch: 1, deployment: 'shop', unit: service, replica: 0 },
  content: JSON.stringify({ services: [{ name: service }] }),
});

test('the log reader neither skips nor repeats lines across a rotation', t => {
  const path = join(createTempDir(t), 'output.log');
  appendFileSync(path, 'one\ntwo\nthr');
  const reader = new LogReader(path);
  t.deepEqual(texts(reader.tail(1)), ['two']);
  t.deepEqual(texts(reader.partialLine()), ['thr']);
  appendFileSync(path, 'ee\nhalf a ü'.slice(0, -1));
  t.deepEqual(texts(reader.readNew()), ['three']);
  const [first = 0, second = 0] = Buffer.from('ü');
  appendFileSync(path, Buffer.from([first]));
  t.deepEqual(texts(reader.readNew()), []);
  appendFileSync(path, Buffer.concat([Buffer.from([second]), Buffer.from('\n')]));
  const filler = `${'x'.repeat(1023)}\n`.repeat(2048);
  appendFileSync(path, filler);
  rotateLogIfFull(path);
  appendFileSync(path, 'next\n');
  const lines = [...texts(reader.readNew()), ...texts(reader.readNew())];
  t.is(lines[0], 'half a ü');
  t.is(lines.at(-1), 'next');
  t.is(lines.length, 2048 + 2);
  t.deepEqual(texts(new LogReader(path).tail(2)), ['x'.repeat(1023), 'next']);
});

testOnLinux('/dev/full')(
  'log rotation keeps the tail of an oversized log, and keeps older files on a full disk',
  t => {
    const path = join(createTempDir(t), 'output.log');
    const getSize = (name: string): number | undefined =>
      statSync(name, { throwIfNoEntry: false })?.size;
    const fill = (mebibytes: number): void =>
      writeFileSync(path, `${'x'.repeat(mebibytes * mebibyte - 5)}last\n`);
    const fillDisk = (): void => symlinkSync('/dev/full', `${path}.new`);
    fill(20);
    rotateLogIfFull(path);
    t.deepEqual([getSize(path), getSize(`${path}.1`)], [0, 4 * mebibyte]);
    t.true(readFileSync(`${path}.1`, 'utf8').endsWith('xlast\n'));
    fillDisk();
    fill(3);
    rotateLogIfFull(path);
    t.deepEqual([getSize(path), getSize(`${path}.1`)], [3 * mebibyte, 4 * mebibyte]);
    t.is(getSize(`${path}.2`), undefined);
    // An oversized log is truncated even if it cannot be copied.
    fillDisk();
    fill(20);
    rotateLogIfFull(path);
    t.is(getSize(path), 0);
  },
);

test('log cleanup keeps the files of an instance that starts while the cleanup is querying the cluster', async t => {
  const logs = new InstanceLogs(createTempDir(t));
  const home = join(dirname(write(logs, 'fresh-3', 'words\n')), 'home');
  const agent = { instances: [] as string[] };
  const query = async () => {
    await logs.wrapDriver(mock).start(toSpec('fresh-3', 'web'), signal);
    agent.instances.push('fresh-3');
    mkdirSync(home);
    return { answer: { instances: [] } };
  };
  await sweepLogs({ query } as unknown as ClusterClient, logs, agent);
  t.true(existsSync(home));
});

test('InstanceLogs.find filters stored service logs by deployment, service and instance ID after an agent restart', async t => {
  const folder = createTempDir(t);
  const driver = new InstanceLogs(folder).wrapDriver(mock);
  await driver.start(toSpec('calm-fox-1', 'web'), signal);
  await driver.start(toSpec('bold-elk-2', 'store'), signal);
  const logs = new InstanceLogs(folder);
  t.is(logs.find({ deployment: 'shop' }).length, 2);
  t.deepEqual(logs.find({ deployment: 'shop', service: 'store' }), ['bold-elk-2']);
  t.deepEqual(logs.find({ deployment: 'shop', service: 'web' }), ['calm-fox-1']);
  t.deepEqual(logs.find({ deployment: 'shop', service: 'web', instance: 'bold-elk-2' }), []);
  t.deepEqual(logs.find({ deployment: 'blog' }), []);
});

test('log cleanup deletes logs older than a week unless the instance still exists', async t => {
  const logs = new InstanceLogs(createTempDir(t));
  const driver = logs.wrapDriver(mock);
  const paths = ['running-1', 'ended-2', 'fresh-3'].map(name => write(logs, name, 'words\n'));
  for (const name of ['running-1', 'ended-2', 'fresh-3'])
    await driver.start(toSpec(name, 'web'), signal);
  const longAgo = (Date.now() - 8 * dayMs) / 1000;
  for (const path of paths.slice(0, 2)) {
    for (const file of [path, `${path}.times`]) utimesSync(file, longAgo, longAgo);
    utimesSync(`${dirname(path)}.output.json`, longAgo, longAgo);
  }
  logs.sweep(new Set(['running-1']));
  t.deepEqual(paths.map(existsSync), [true, false, true]);
  t.deepEqual(logs.find({ deployment: 'shop' }), ['running-1', 'fresh-3']);
});

test("cleanup deletes all of a stopped instance's files except its logs, which are deleted if another deployment reuses its ID", async t => {
  const logs = new InstanceLogs(createTempDir(t));
  const driver = logs.wrapDriver(mock);
  const paths = ['ended-2', 'fresh-3'].map(name => write(logs, name, 'words\n'));
  const caches = paths.map(path => join(dirname(path), 'cache'));
  for (const cache of caches) mkdirSync(cache);
  for (const name of ['ended-2', 'fresh-3']) await driver.start(toSpec(name, 'web'), signal);
  logs.sweep(new Set(['fresh-3']));
  t.deepEqual([...paths, ...caches].map(existsSync), [true, true, false, true]);
  await driver.start({ ...toSpec('fresh-3', 'web'), deployment: 'blog' }, signal);
  t.false(existsSync(paths[1] ?? ''));
});

test('the log reader splits an overlong line at a character boundary', t => {
  for (const missingBytes of [0, 1, 2, 3]) {
    const path = join(createTempDir(t), 'output.log');
    const line = '😀'.repeat(20_000);
    const bytes = Buffer.from(`${line}\n`);
    const reader = new LogReader(path);
    appendFileSync(path, bytes.subarray(0, -1 - missingBytes));
    const first = texts(reader.readNew());
    appendFileSync(path, bytes.subarray(-1 - missingBytes));
    t.true([...first, ...texts(reader.readNew())].join('') === line);
  }
});

test('lines keep their times through a rotation, and a period selects them before the tail does', t => {
  const path = join(createTempDir(t), 'output.log');
  const writeAt = (seconds: number, text: string): void => {
    appendFileSync(path, text);
    utimesSync(path, seconds, seconds);
    maintainLog(path);
  };
  writeAt(10, 'one\ntw');
  writeAt(20, 'o\n');
  writeAt(30, `${'x'.repeat(1023)}\n`.repeat(2048));
  writeAt(40, 'three\n');
  t.true(existsSync(`${path}.1`));
  t.deepEqual(new LogReader(path).tail(5, { untilMs: 20_000 }), [
    { text: 'one', atMs: 10_000 },
    { text: 'two', atMs: 20_000 },
  ]);
  t.deepEqual(new LogReader(path).tail(5, { sinceMs: 31_000 }), [{ text: 'three', atMs: 40_000 }]);
});
