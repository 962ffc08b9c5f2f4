import { mebibyte } from '../../common/types.ts';
import { type FileTimers, nodeFileTimers } from '../fs/file-timers.ts';
import { type Compression, nodeCompression } from './compression.ts';

export type ArchiveOptions = {
  /** A new file is started once the current one exceeds this size without compression. */
  readonly fileMaxBytes: number;
  /** Returns the disk space that the index leaves free, for deletions and the next compaction. */
  readonly getKeptBytes: () => number;
  readonly timers: FileTimers;
  readonly compression: Compression;
};

export const defaultArchiveOptions: ArchiveOptions = {
  fileMaxBytes: 16 * mebibyte,
  getKeptBytes: () => 0,
  timers: nodeFileTimers,
  compression: nodeCompression,
};
