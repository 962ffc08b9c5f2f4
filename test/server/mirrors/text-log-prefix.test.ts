import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { measureLogPrefix } from '../../../src/server/mirrors/text-log-prefix.ts';

test('measureLogPrefix returns the byte length of logs.txt up to a given log index, even when a line spans two 64 KiB reads', t => {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'logs.txt');
  for (let padding = 65_480; padding < 65_540; padding += 1) {
    const prefix = `SET é ${'x'.repeat(padding)} 1\nSNAPSHOT 70 1\nSET a b 1\n& SET c d 1\n`;
    writeFileSync(path, `${prefix}TICK 1\nSET torn`);
    const bytes = Buffer.byteLength(prefix);
    t.deepEqual(
      [69, 71, 99].map(index => measureLogPrefix(path, index, 'SNAPSHOT')),
      [0, bytes, bytes + 7],
    );
  }
});
