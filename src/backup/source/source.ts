import type { LogPage } from '../../formats/log-page.ts';
import type { DecodedBackup } from '../../storage/snapshot/backup-file.ts';

/** The cluster, as a continuous backup sees it. */
export type Source = {
  /** Returns the entries after a log index. Without one, the page only describes the cluster. */
  readLog(after?: number): Promise<LogPage>;
  /** Calls `save` with the state and with the journal from `fromSeq`, or from an earlier entry. */
  readBase(fromSeq: number, save: (backup: DecodedBackup) => Promise<void>): Promise<void>;
  /** Resets the cluster's backup age. */
  record(maxAgeMs: number | undefined): Promise<unknown>;
  close(): void;
};
