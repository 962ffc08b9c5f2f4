import type { MethodDefinition } from '@grpc/grpc-js';
import type { AckEntriesReply } from '../generated/gossipraft/AckEntriesReply.ts';
import type { AttachedWork } from '../generated/gossipraft/AttachedWork.ts';
import type { PutEntriesRequest } from '../generated/gossipraft/PutEntriesRequest.ts';
import { ClientToServer } from '../grpc/proto-definitions.ts';

/*
 * Handlers and clients expect the defaults that decoding a message fills in. The two messages of
 * every write get them here. Rare messages are encoded and decoded instead.
 */

export const recodeRequest = <Request, Decoded>(
  method: Pick<MethodDefinition<Request, never>, 'requestSerialize'> & {
    requestDeserialize(bytes: Buffer): Decoded;
  },
  request: Request,
): Decoded => method.requestDeserialize(method.requestSerialize(request));

export const recodeReply = <Reply, Decoded>(
  method: Pick<MethodDefinition<never, Reply>, 'responseSerialize'> & {
    responseDeserialize(bytes: Buffer): Decoded;
  },
  reply: Reply,
): Decoded => method.responseDeserialize(method.responseSerialize(reply));

export const completePutRequest = (request: PutEntriesRequest): PutEntriesRequest => ({
  clusterId: request.clusterId ?? '',
  clusterName: request.clusterName ?? '',
  requestId: request.requestId ?? 0,
  commands: request.commands ?? [],
  piece: request.piece ?? null,
  refusalsOnly: request.refusalsOnly ?? false,
  tokens: request.tokens ?? [],
  tokenIndexes: request.tokenIndexes ?? [],
  work: request.work?.map(completeWork) ?? [],
  turnWaitMs: request.turnWaitMs as number,
});

const completeWork = ({ streamKey = '', request }: AttachedWork): AttachedWork => ({
  streamKey,
  request: request ? { clusterId: '', clusterName: '', settleFollows: false, ...request } : null,
});

export const completeAckReply = (reply: AckEntriesReply): AckEntriesReply =>
  reply.ended
    ? recodeReply(ClientToServer.service.AckEntries, reply)
    : { acks: reply.acks ?? [], ended: null };
