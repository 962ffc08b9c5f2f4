import { proposeTokenUses } from '../../host/auth/propose-record.ts';
import { authLimits, getAuthState } from '../../machines/auth/state.ts';
import type { RecordTokenUseReply } from '../../transport/generated/gossipraft/RecordTokenUseReply.ts';
import type { RecordTokenUseRequest__Output as RecordTokenUseRequest } from '../../transport/generated/gossipraft/RecordTokenUseRequest.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { UnaryHandler } from './handlers.ts';
import { createRefusal } from './rejections.ts';

/** Handles RecordTokenUse, with which a follower passes on the tokens that it has seen. */
export const recordTokenUse =
  (context: ServerContext): UnaryHandler<RecordTokenUseRequest, RecordTokenUseReply> =>
  async ({ agesMs }, reply) => {
    const { tokens } = getAuthState(context.applyLoop.state.states);
    const uses = Object.entries(agesMs)
      .map(([id, ageMs]) => ({ id, ageMs }))
      .filter(({ id }) => tokens.has(id));
    if (uses.length > authLimits.tokenUsesPerEntry) {
      const detail = `the request has ${uses.length} tokens, the limit is ${authLimits.tokenUsesPerEntry}`;
      return reply({ refused: createRefusal('REFUSAL_INVALID', detail) });
    }
    const isRecorded = uses.length === 0 || (await proposeTokenUses(context, uses));
    const detail = 'this server cannot store the uses now; send them to the leader again';
    reply(isRecorded ? {} : { refused: createRefusal('REFUSAL_TRANSFERRING', detail) });
  };
