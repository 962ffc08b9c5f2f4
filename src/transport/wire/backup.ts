import type {
  BackupPiece as WirePiece,
  BackupPiece__Output as WirePieceRead,
} from '../generated/gossipraft/BackupPiece.ts';
import { MalformedMessage, requireCount } from './validate.ts';

/* Converts backup chunks to and from their protobuf form. */

type BackupChunkFields = {
  readonly kind: 'record' | 'batch' | 'gap';
  readonly item: number;
  readonly offset: number;
  readonly sizeBytes: number;
  readonly data: Uint8Array;
};

const wireKindNames = {
  record: 'BACKUP_KIND_RECORD',
  batch: 'BACKUP_KIND_BATCH',
  gap: 'BACKUP_KIND_GAP',
} as const;

export const writeBackupChunk = ({ kind, data, ...location }: BackupChunkFields): WirePiece => ({
  ...location,
  kind: wireKindNames[kind],
  data: Buffer.from(data),
});

export function readBackupChunk({
  kind,
  item,
  offset,
  sizeBytes,
  data,
}: WirePieceRead): BackupChunkFields {
  return {
    kind: readKind(kind),
    item: requireCount(item, 'item'),
    offset: requireCount(offset, 'offset'),
    sizeBytes: requireCount(sizeBytes, 'size_bytes'),
    data,
  };
}

function readKind(kind: WirePieceRead['kind']): BackupChunkFields['kind'] {
  if (kind === wireKindNames.record) return 'record';
  if (kind === wireKindNames.batch) return 'batch';
  if (kind === wireKindNames.gap) return 'gap';
  throw new MalformedMessage(`unknown backup chunk kind ${kind}`);
}
