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
import { mebibyte } from '../../../src/common/types.ts';
import type { LogIndex, NodeId, Term } from '../../../src/consensus/state/types.ts';
import { TextMirror } from '../../../src/server/mirrors/text-mirror.ts';

const existingLog = 'NO-OP 1\nSET name1 Jaggu 1\n';

/** A directory with an existing, world-readable logs.txt. */
class MirrorDirectory {
  readonly root = mkdtempSync(join(tmpdir(), 'gossip-raft-records-'));
  readonly directory = join(this.root, 'logs_node_0');

  constructor() {
    mkdirSync(this.directory);
    this.write('logs.txt', existingLog);
    chmodSync(join(this.directory, 'logs.txt'), 0o644);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.directory, name), text);
  }

  read(name: string): string {
    return readFileSync(join(this.directory, name), 'utf8');
  }

  /** Opens and closes a text mirror. Returns the names of the files that it preserved. */
  startAndStop(isNew: boolean, lineCount = 0): string {
    const preserved: string[] = [];
    const records = new TextMirror({
      self: 'n0' as NodeId,
      root: this.root,
      lineCount,
      isNew,
      onPreserved: path => preserved.push(path.slice(this.directory.length + 1)),
      readMetadata: () => ({ term: 1 as Term, commitIndex: 0 as LogIndex, vote: undefined }),
      onFailure: error => {
        throw error;
      },
    });
    records.close();
    return preserved.join();
  }
}

type Check = {
  readonly title: string;
  readonly run: (records: MirrorDirectory) => unknown;
  readonly expected: unknown;
};

export const textMirrorChecks: readonly Check[] = [
  {
    title: 'starting with an empty data directory preserves logs.txt as logs.before.txt',
    run: records => [
      records.startAndStop(true),
      records.read('logs.before.txt'),
      records.read('logs.txt'),
    ],
    expected: ['logs.before.txt', existingLog, ''],
  },
  {
    title: "a restart preserves another program's logs.txt",
    run: records => {
      records.write('logs.txt', 'order 17 was paid\n');
      return [records.startAndStop(false), records.read('logs.before.txt')];
    },
    expected: ['logs.before.txt', 'order 17 was paid\n'],
  },
  {
    title: 'a preserved text log is never overwritten',
    run: records => {
      records.startAndStop(true);
      records.write('logs.txt', 'NO-OP 7\n');
      return [
        records.startAndStop(true),
        records.startAndStop(true),
        records.read('logs.before.txt'),
      ];
    },
    expected: ['logs.before.2.txt', '', existingLog],
  },
  {
    title: 'an oversized logs.txt is rotated at startup',
    run: records => {
      truncateSync(join(records.directory, 'logs.txt'), 600 * mebibyte);
      return [
        records.startAndStop(false, 7),
        records.read('logs.txt'),
        statSync(join(records.directory, 'logs.1.txt')).size,
      ];
    },
    expected: ['', 'SNAPSHOT 7 1\n', 600 * mebibyte],
  },
  {
    title: 'a normal restart truncates logs.txt to the entries that will not be replayed',
    run: records => [records.startAndStop(false, 1), records.read('logs.txt')],
    expected: ['', 'NO-OP 1\n'],
  },
  {
    title: 'the text mirror files are readable only by their owner',
    run: records => {
      records.startAndStop(true);
      records.startAndStop(false);
      return readdirSync(records.directory)
        .map(
          name => `${name} ${(statSync(join(records.directory, name)).mode & 0o777).toString(8)}`,
        )
        .sort((a, b) => (a < b ? -1 : 1));
    },
    expected: ['dump.txt 600', 'logs.before.txt 600', 'logs.txt 600', 'metadata.txt 600'],
  },
];

/** Runs a check in a temporary directory and returns its actual value. */
export function runCheck({ run }: Check): unknown {
  const records = new MirrorDirectory();
  try {
    return run(records);
  } finally {
    rmSync(records.root, { recursive: true });
  }
}
