import { backupKinds } from '../../common/backup-kinds.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { proposeRecord } from '../../host/auth/propose-record.ts';
import type { RecordBackupReply } from '../../transport/generated/gossipraft/RecordBackupReply.ts';
import type { RecordBackupRequest__Output as RecordBackupRequest } from '../../transport/generated/gossipraft/RecordBackupRequest.ts';
import { getMalformedReason, requireCount } from '../../transport/wire/validate.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { UnaryHandler } from './handlers.ts';
import { createRefusal, notLeaderRefusal } from './rejections.ts';

/** Handles RecordBackup. Only the client knows whether a streamed backup has reached its disk. */
export const recordBackup =
  (context: ServerContext): UnaryHandler<RecordBackupRequest, RecordBackupReply> =>
  async ({ maxAgeMs, kind: kindName }, reply) => {
    try {
      requireCount(maxAgeMs ?? 0, 'maxAgeMs');
    } catch (error) {
      return reply({ refused: createRefusal('REFUSAL_INVALID', getMalformedReason(error)) });
    }
    const { role, leader } = context.host.view();
    if (role !== 'leader') return reply({ refused: notLeaderRefusal(leader) });
    const kind = backupKinds.find(name => name === kindName);
    const isRecorded = await proposeRecord(
      context,
      kind === undefined || context.applyLoop.state.level < featureLevels.backupKinds
        ? { op: 'auth.recordBackup', maxAgeMs }
        : { op: 'auth.recordBackupKind', kind, maxAgeMs },
    );
    if (isRecorded) return reply({});
    const detail = 'the leader is changing, or its disk is full';
    reply({ refused: createRefusal('REFUSAL_TRANSFERRING', detail) });
  };
