import { mebibyte } from '../../common/types.ts';
import { type FileTimers, nodeFileTimers } from '../fs/file-timers.ts';

export type ArchiveOptions = {
  /** A new file is started once the current one exceeds this size. */
  readonly fileMaxBytes: number;
  /** Returns the disk space that the index leaves free, for deletions and the next compaction. */
  readonly getKeptBytes: () => number;
  readonly timers: FileTimers;
};

export const defaultArchiveOptions: ArchiveOptions = {
  fileMaxBytes: 16 * mebibyte,
  getKeptBytes: () => 0,
  timers: nodeFileTimers,
};
