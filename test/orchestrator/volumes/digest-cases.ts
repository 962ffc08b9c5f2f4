import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, ftruncateSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as tar from 'tar-stream';
import { digestArchive } from '../../../src/orchestrator/volumes/archive-digest.ts';
import type { Case } from '../../fixtures/cases.ts';

async function digestAttributes(pax: Readonly<Record<string, string>>): Promise<string> {
  const archive = tar.pack();
  archive.entry({ name: '_data/a', pax }, 'rows');
  archive.finalize();
  return digestArchive(Readable.from(await buffer(archive)));
}

/** Returns the digest of a file with two pieces of data, read in chunks that split its blocks. */
function digestHoles(offset: number, size: number, ...flags: readonly string[]): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-holes-'));
  try {
    const file = openSync(join(folder, 'a'), 'w');
    writeSync(file, 'head', 0);
    writeSync(file, 'rows', offset);
    ftruncateSync(file, size);
    closeSync(file);
    const archive = execFileSync('tar', ['-c', '--format=pax', ...flags, '-C', folder, 'a']);
    const chunks = Array.from({ length: Math.ceil(archive.length / 700) }, (_, index) =>
      archive.subarray(700 * index, 700 * (index + 1)),
    );
    return digestArchive(Readable.from(chunks));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export const digestCases: readonly Case[] = [
  {
    title: 'the digest covers extended attributes, but not the labels of the host',
    run: async () => {
      const digests = await Promise.all([
        digestAttributes({ comment: '' }),
        digestAttributes({ 'SCHILY.xattr.user.tag': 'a' }),
        digestAttributes({ 'SCHILY.xattr.user.tag': 'b' }),
        digestAttributes({ 'SCHILY.xattr.system.posix_acl_access': 'a' }),
      ]);
      assert.equal(new Set(digests).size, digests.length);
      assert.equal(await digestAttributes({ 'SCHILY.xattr.security.selinux': 'a' }), digests[0]);
    },
  },
  {
    title: 'the digest of a sparse file covers its size and the position of its data',
    run: async () => {
      const original = await digestHoles(65_536, 200_001, '--sparse');
      assert.equal(await digestHoles(65_536, 200_001), original);
      assert.notEqual(await digestHoles(131_072, 200_001, '--sparse'), original);
      assert.notEqual(await digestHoles(65_536, 200_002, '--sparse'), original);
    },
  },
];
