import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mebibyte } from '../../src/common/types.ts';
import type { LogIndex, NodeId, Term } from '../../src/consensus/state/types.ts';
import { TextRecords } from '../../src/server/mirrors/text-mirror.ts';

const before = 'NO-OP 1\nSET name1 Jaggu 1\n';

/** A directory with an existing, world-readable logs.txt. */
class OldRecords {
  readonly root = mkdtempSync(join(tmpdir(), 'gossip-raft-records-'));
  readonly folder = join(this.root, 'logs_node_0');

  constructor() {
    mkdirSync(this.folder);
    this.write('logs.txt', before);
    chmodSync(join(this.folder, 'logs.txt'), 0o644);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }

  read(name: string): string {
    return readFileSync(join(this.folder, name), 'utf8');
  }

  /** Opens and closes a text mirror. Returns the names of the files that it preserved. */
  startAndStop(isNew: boolean, lineCount = 0): string {
    const kept: string[] = [];
    const records = new TextRecords({
      self: 'n0' as NodeId,
      root: this.root,
      lineCount,
      isNew,
      onKept: path => kept.push(path.slice(this.folder.length + 1)),
      standing: () => ({ term: 1 as Term, commitIndex: 0 as LogIndex, vote: undefined }),
      onFailure: error => {
        throw error;
      },
    });
    records.close();
    return kept.join();
  }
}

type Check = {
  readonly what: string;
  readonly find: (records: OldRecords) => unknown;
  readonly is: unknown;
};

export const recordChecks: readonly Check[] = [
  {
    what: 'starting with an empty data directory preserves logs.txt as logs.before.txt',
    find: records => [
      records.startAndStop(true),
      records.read('logs.before.txt'),
      records.read('logs.txt'),
    ],
    is: ['logs.before.txt', before, ''],
  },
  {
    what: 'a preserved text log is never overwritten',
    find: records => {
      records.startAndStop(true);
      records.write('logs.txt', 'NO-OP 7\n');
      return [
        records.startAndStop(true),
        records.startAndStop(true),
        records.read('logs.before.txt'),
      ];
    },
    is: ['logs.before.2.txt', '', before],
  },
  {
    what: 'an oversized logs.txt is rotated at startup',
    find: records => {
      truncateSync(join(records.folder, 'logs.txt'), 600 * mebibyte);
      return [
        records.startAndStop(false, 7),
        records.read('logs.txt'),
        statSync(join(records.folder, 'logs.1.txt')).size,
      ];
    },
    is: ['', 'SNAPSHOT 7 1\n', 600 * mebibyte],
  },
  {
    what: 'a normal restart truncates logs.txt to the entries that will not be replayed',
    find: records => [records.startAndStop(false, 1), records.read('logs.txt')],
    is: ['', 'NO-OP 1\n'],
  },
  {
    what: 'the text mirror files are readable only by their owner',
    find: records => {
      records.startAndStop(true);
      records.startAndStop(false);
      return readdirSync(records.folder)
        .map(name => `${name} ${(statSync(join(records.folder, name)).mode & 0o777).toString(8)}`)
        .sort((a, b) => (a < b ? -1 : 1));
    },
    is: ['dump.txt 600', 'logs.before.txt 600', 'logs.txt 600', 'metadata.txt 600'],
  },
];

/** Runs a check in a temporary directory and returns its actual value. */
export function findIn({ find }: Check): unknown {
  const records = new OldRecords();
  try {
    return find(records);
  } finally {
    rmSync(records.root, { recursive: true });
  }
}
