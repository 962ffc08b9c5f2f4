/*
 * Everything in the SDK that needs gRPC, the state machines or the configuration parser. The rest
 * of the SDK imports only types from these modules, and gets their values from `loadGrpc()`.
 */

export { ClusterClient, uncheckedClient } from '../client/cluster-client.ts';
export {
  encodeUtf8,
  endOfKey,
  endOfPrefix,
  keyRange,
  toBuffer,
  toByteString,
} from '../client/kv/key-helpers.ts';
export { TextKeys } from '../client/kv/text-keys.ts';
export { GrpcBullTransport } from './bullmq/grpc-transport.ts';
export { GrpcTransport } from './client/transport/grpc-transport.ts';
export { connect } from './connect.ts';
export { GrpcBackend } from './jobs/backend/grpc-backend.ts';
