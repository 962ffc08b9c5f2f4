import { encodeCommand } from '../../../machines/runtime/command.ts';
import { toSessionId } from '../../../machines/runtime/retries/session-ids.ts';
import type { OpenSessionReply } from '../../../transport/generated/gossipraft/OpenSessionReply.ts';
import type { OpenSessionRequest__Output as OpenSessionRequest } from '../../../transport/generated/gossipraft/OpenSessionRequest.ts';
import type { ServerContext } from '../../core/server-context.ts';
import type { UnaryHandler } from '../handlers.ts';
import {
  coreRejectionToRefusal,
  createRefusal,
  notLeaderRefusal,
  refuseIfReplaying,
  refuseIfUpgrading,
} from '../rejections.ts';

const nonceMaxLength = 64;

/** Handles OpenSession: proposes an entry whose log index determines the session ID. */
export const openSession =
  (context: ServerContext): UnaryHandler<OpenSessionRequest, OpenSessionReply> =>
  ({ nonce }, reply, _remainingMs, caller) => {
    if (nonce.length > nonceMaxLength) {
      reply({
        refused: createRefusal(
          'REFUSAL_INVALID',
          `the nonce is too long: ${nonce.length} characters, the limit is ${nonceMaxLength}`,
        ),
      });
      return;
    }
    // A full disk does not prevent this, because a client needs a session to delete or revoke.
    const refusal = refuseIfUpgrading(context) ?? refuseIfReplaying(context);
    if (refusal !== undefined) {
      reply({ refused: refusal });
      return;
    }
    const { requests, host, access, applyLoop } = context;
    const command = encodeCommand({ type: 'openSession', nonce });
    requests.propose([access.attribute(command, access.identify(caller), [])], result => {
      if (result.type !== 'appended') {
        reply({ refused: coreRejectionToRefusal(result) });
        return;
      }
      const { position } = result;
      requests.appliedAt(position, isApplied => {
        if (isApplied) reply({ sessionId: toSessionId(applyLoop.state, position.index) });
        else reply({ refused: notLeaderRefusal(host.view().leader) });
      });
    });
  };
