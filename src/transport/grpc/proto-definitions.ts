import { fileURLToPath } from 'node:url';
import { loadPackageDefinition, logVerbosity, setLogVerbosity } from '@grpc/grpc-js';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';
import { packageRoot } from '../../common/platform/package.ts';
import type { ProtoGrpcType as ClientPackage } from '../generated/client.ts';
import type { ProtoGrpcType as ExercisePackage } from '../generated/exercise.ts';
import type { ProtoGrpcType as ServerPackage } from '../generated/server.ts';

// Keep grpc-js output out of our log. Its failures reach us as errors anyway.
setLogVerbosity(logVerbosity.NONE);

/**
 * Decoder options. 64-bit integers become doubles; values that lose precision exceed
 * `Number.MAX_SAFE_INTEGER` and fail validation.
 */
const loaderOptions = { longs: Number, enums: String, defaults: true, oneofs: true };

// Load the files together, or reflection would describe only the first file of each package.
const files = ['server.proto', 'client.proto', 'exercise.proto'];
const definition = loadSync(files, {
  ...loaderOptions,
  includeDirs: [fileURLToPath(new URL('proto', packageRoot))],
});

const { gossipraft, raft } = loadPackageDefinition(definition) as unknown as ServerPackage &
  ClientPackage &
  ExercisePackage;
export const { ServerToServer, ClientToServer } = gossipraft;
export const { Raft } = raft;

/**
 * The descriptors for gRPC reflection. Each message type carries the descriptors of all loaded
 * files, so passing only one avoids decoding them repeatedly at startup.
 */
export const reflectionDefinition: PackageDefinition = Object.fromEntries(
  Object.entries(definition)
    .filter(([, { fileDescriptorProtos }]) => fileDescriptorProtos !== undefined)
    .slice(0, 1),
);
