import type { ListRevocationsReply } from '../../transport/generated/gossipraft/ListRevocationsReply.ts';
import type { ListRevocationsRequest__Output as ListRevocationsRequest } from '../../transport/generated/gossipraft/ListRevocationsRequest.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { UnaryHandler } from './handlers.ts';

/** Handles ListRevocations, with which the leader of a restored cluster reads a voter's record. */
export const listRevocations =
  (context: ServerContext): UnaryHandler<ListRevocationsRequest, ListRevocationsReply> =>
  (_request, reply) =>
    reply({ changes: context.security.restoredRights?.listRelevantChanges() ?? [] });
