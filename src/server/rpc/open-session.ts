import { encodeCommand } from '../../machines/runtime/command.ts';
import type { OpenSessionReply } from '../../transport/generated/gossipraft/OpenSessionReply.ts';
import type { OpenSessionRequest__Output as OpenSessionRequest } from '../../transport/generated/gossipraft/OpenSessionRequest.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { Unary } from './handlers.ts';
import {
  notLeader,
  refused,
  refusedByCore,
  refusedByDisk,
  refusedByUpgrade,
} from './rejections.ts';

const nonceMaxLength = 64;

/** Handles OpenSession: proposes an entry whose log index becomes the session ID. */
export const openSession =
  (context: ServerContext): Unary<OpenSessionRequest, OpenSessionReply> =>
  ({ nonce }, reply, _remainingMs, caller) => {
    if (nonce.length > nonceMaxLength) {
      reply({
        refused: refused(
          'REFUSAL_INVALID',
          `the nonce is too long: ${nonce.length} characters, the limit is ${nonceMaxLength}`,
        ),
      });
      return;
    }
    const refusal = refusedByDisk(context) ?? refusedByUpgrade(context);
    if (refusal !== undefined) {
      reply({ refused: refusal });
      return;
    }
    const { requests, host, access } = context;
    const command = encodeCommand({ type: 'openSession', nonce });
    requests.propose([access.attribute(command, access.identify(caller), [])], answer => {
      if (answer.type !== 'appended') {
        reply({ refused: refusedByCore(answer) });
        return;
      }
      const { position } = answer;
      requests.appliedAt(position, isApplied => {
        if (isApplied) reply({ sessionId: position.index });
        else reply({ refused: notLeader(host.view().leader) });
      });
    });
  };
