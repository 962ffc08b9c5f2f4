import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import * as tar from 'tar-stream';
import { findSourceVolume } from '../../../src/orchestrator/daemon/start-volumes.ts';
import { digestArchive } from '../../../src/orchestrator/volumes/archive-digest.ts';
import {
  downloadTransfer,
  type OpenTransfer,
  serveTransfer,
} from '../../../src/orchestrator/volumes/transfer.ts';
import {
  createUnit,
  otherThan,
  VolumeHarness,
  volumeMount,
} from '../../machines/services/volume-harness.ts';

type Entry = Partial<tar.Header> & { readonly name: string; readonly content?: string };
const file: Entry = { name: '_data/a', uid: 70, gid: 70, mode: 0o600, content: 'rows' };
const other: Entry = { ...file, name: '_data/b' };
const { signal } = new AbortController();

function pack(...entries: readonly Entry[]): Promise<Buffer> {
  const archive = tar.pack();
  for (const { content = '', ...header } of entries) archive.entry(header, content);
  archive.finalize();
  return buffer(archive);
}

const digest = async (...entries: readonly Entry[]) =>
  digestArchive(Readable.from(await pack(...entries)));

async function download(t: ExecutionContext, open: OpenTransfer) {
  const server = createServer((request, response) => serveTransfer(request, response, open));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const id = { deployment: 'shop', attempt: 1, index: 0 };
  return downloadTransfer({ address, token: 'token', node: 'n0' }, undefined, id, signal);
}

test('the digest ignores the order of files, but not their name, owner, mode or content', async t => {
  const original = await digest(file, other);
  t.is(await digest(other, file), original);
  for (const change of [
    { name: '_data/c' },
    { uid: 0 },
    { gid: 0 },
    { mode: 0o644 },
    { content: 'rowz' },
  ])
    t.not(await digest({ ...file, ...change }, other), original);
});

test('a download delivers the archive and the digest of the source', async t => {
  const archive = await pack({ ...file, content: 'x'.repeat(1_000_000) });
  const { archive: received, finish } = await download(t, async () => Readable.from(archive));
  t.is(await digestArchive(received), await finish());
});

test('a download fails with the reason if the source cannot read the whole volume', async t => {
  async function* failMidway(): AsyncGenerator<Buffer> {
    yield (await pack(file)).subarray(0, 1024);
    throw new Error('cannot read café');
  }
  const { finish } = await download(t, async () => failMidway());
  await t.throwsAsync(finish, { message: 'n0: cannot read café' });
  await t.throwsAsync(
    download(t, () => Promise.reject(new Error('it is missing'))),
    { message: 'n0: it is missing' },
  );
});

test('both agents of a transfer name the archive format, which an agent of 0.10.0 requires', async t => {
  const formats: unknown[] = [];
  const server = createServer(async (request, response) => {
    formats.push(request.headers['x-archive-format']);
    await serveTransfer(request, response, async () => Readable.from([]));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const id = { deployment: 'shop', attempt: 1, index: 0 };
  await downloadTransfer({ address, token: 't', node: 'n0' }, undefined, id, signal);
  const { headers } = await fetch(`http://${address}/volumes/shop/1/0`);
  t.deepEqual([formats[0], headers.get('x-archive-format')], ['2', '2']);
});

test('an agent serves a volume only for the current attempt of a move from its node', async t => {
  const log = new VolumeHarness();
  log.deployUnits(createUnit('db', [volumeMount()]));
  log.runAgents();
  const { node } = log.volume;
  log.move('db', otherThan(node));
  log.runAgents();
  const [staleAttempt, attempt] = [log.beginCopy(), log.beginCopy()];
  const listVolumes = async () => ({
    isTracked: true,
    volumes: [],
    moves: log.services.moves.values(),
  });
  const find = (server: string, change: object) =>
    findSourceVolume(
      { listVolumes },
      server,
      { deployment: 'shop', attempt, index: 0, ...change },
      signal,
    );
  t.like(await find(node, {}), { name: 'data', node });
  await t.throwsAsync(find(node, { attempt: staleAttempt }));
  await t.throwsAsync(find(node, { index: 1 }));
  await t.throwsAsync(find(otherThan(node), {}));
});
