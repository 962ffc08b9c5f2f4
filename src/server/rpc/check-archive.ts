import type { CheckArchiveReply } from '../../transport/generated/gossipraft/CheckArchiveReply.ts';
import type { CheckArchiveRequest__Output as CheckArchiveRequest } from '../../transport/generated/gossipraft/CheckArchiveRequest.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { UnaryHandler } from './handlers.ts';
import { createRefusal } from './rejections.ts';

/** Handles CheckArchive on any member. */
export const checkArchive =
  (context: ServerContext): UnaryHandler<CheckArchiveRequest, CheckArchiveReply> =>
  async ({ verified }, reply, _remainingMs, _caller, call) =>
    reply(
      await context.archiveChecker
        .check(verified ? [verified] : [], () => call.cancelled)
        .then(
          ({ readable, archivedSeq }) => ({ readable: [...readable], archivedSeq }),
          ({ message }: Error) => ({ refused: createRefusal('REFUSAL_UNREADABLE', message) }),
        ),
    );
