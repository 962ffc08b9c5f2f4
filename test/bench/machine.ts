import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { cpus, release, tmpdir, totalmem } from 'node:os';
import { join } from 'node:path';
import { version } from '../../src/common/platform/package.ts';
import { readEtcdVersion } from '../fixtures/installed-programs.ts';
import { formatMedian } from './measure.ts';
import { commit } from './record-run.ts';

const syncCount = 300;
const blockBytes = 4096;

/** Describes the hardware and software versions, so that readers can compare results. */
export function describeMachine(): readonly (readonly [what: string, text: string])[] {
  const [{ model = 'unknown' } = {}, ...otherCores] = cpus();
  return [
    ['Program', `gossip-raft ${version}, commit ${commit}, Node.js ${process.version}`],
    ['Beside it', `etcd ${readEtcdVersion() ?? 'is not installed'}`],
    ['Date', new Date().toISOString().slice(0, 16).replace('T', ' ')],
    [
      'CPU',
      `${model}, ${otherCores.length + 1} cores, shared by servers, clients and load generator`,
    ],
    ['Memory', `${(totalmem() / 1024 ** 3).toFixed(1)} GiB`],
    ['Kernel', release()],
    ['Disk', `4 KiB write and fsync: ${formatMedian(syncTimesMs())} ms, median and range`],
  ];
}

/** Times writes with fsync into preallocated space, which is how the log writes. */
function syncTimesMs(): readonly number[] {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-disk-'));
  const file = openSync(join(folder, 'file'), 'w');
  const block = Buffer.alloc(blockBytes, 'x');
  try {
    writeSync(file, Buffer.alloc(syncCount * blockBytes));
    fdatasyncSync(file);
    return Array.from({ length: syncCount }, (_, index) => {
      const startedAt = performance.now();
      writeSync(file, block, 0, blockBytes, index * blockBytes);
      fdatasyncSync(file);
      return performance.now() - startedAt;
    });
  } finally {
    closeSync(file);
    rmSync(folder, { recursive: true });
  }
}
