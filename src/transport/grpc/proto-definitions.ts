import { loadPackageDefinition, logVerbosity, setLogVerbosity } from '@grpc/grpc-js';
import { fromJSON, type PackageDefinition } from '@grpc/proto-loader';
import type { ProtoGrpcType as ClientPackage } from '../generated/client.ts';
import type { ProtoGrpcType as ExercisePackage } from '../generated/exercise.ts';
import { schema } from '../generated/schema.ts';
import type { ProtoGrpcType as ServerPackage } from '../generated/server.ts';

// Keep grpc-js output out of our log. Its failures reach us as errors anyway.
setLogVerbosity(logVerbosity.NONE);

/**
 * Decoder options. 64-bit integers become doubles; values that lose precision exceed
 * `Number.MAX_SAFE_INTEGER` and fail validation.
 */
const loaderOptions = { longs: Number, enums: String, defaults: true, oneofs: true };

const packageDefinition = fromJSON(schema, loaderOptions);

const { gossipraft, raft } = loadPackageDefinition(packageDefinition) as unknown as ServerPackage &
  ClientPackage &
  ExercisePackage;
export const { ServerToServer, ClientToServer } = gossipraft;
export const { Raft } = raft;

/**
 * The descriptors for gRPC reflection. Each message type carries the descriptors of all loaded
 * files, so passing only one avoids decoding them repeatedly at startup.
 */
export const reflectionDefinition: PackageDefinition = Object.fromEntries(
  Object.entries(packageDefinition)
    .filter(([, { fileDescriptorProtos }]) => fileDescriptorProtos !== undefined)
    .slice(0, 1),
);
