import { isArchiveName } from '../archive/archive-file.ts';
import { parseSegmentName } from '../log/segment.ts';
import { isSnapshotName } from '../snapshot/snapshot-file.ts';

/*
 * A data directory is often the root of a volume that holds other files too. Match whole names,
 * never just an extension, before moving or deleting anything in it.
 */

export const metadataName = 'metadata.json';
/** Marks a directory whose cluster has been replaced by a recovered or restored one. */
export const replacedMarkerName = 'cluster-replaced';

const temporaryNames = new Set([
  'metadata.json.new',
  'metadata.json.next',
  'snapshot.new',
  'snapshot.part',
  'entries.new',
  'reserve.new',
  'reserve-metadata.new',
]);

/** Whether the file is the metadata, a log segment, a snapshot or a journal archive file. */
export const isStateFile = (name: string): boolean =>
  name === metadataName ||
  parseSegmentName(name) !== undefined ||
  isSnapshotName(name) ||
  isArchiveName(name);

/** Whether the file belongs to the SQLite copy of the state machine's data. */
export const isDatabaseFile = (name: string): boolean => /^raft\.db(-wal|-shm)?$/.test(name);

/** Whether the file is a temporary one, which the next process to lock the directory may delete. */
export const isTemporaryFile = (name: string): boolean => temporaryNames.has(name);
