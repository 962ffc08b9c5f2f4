import { fileURLToPath } from 'node:url';
import { loadPackageDefinition, logVerbosity, setLogVerbosity } from '@grpc/grpc-js';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';
import { packageRoot } from '../../common/platform/package.ts';
import type { ProtoGrpcType as ClientPackage } from '../generated/client.ts';
import type { ProtoGrpcType as ExercisePackage } from '../generated/exercise.ts';
import type { ProtoGrpcType as ServerPackage } from '../generated/server.ts';

// The library would print its own lines between ours; whatever fails is told to us anyway.
setLogVerbosity(logVerbosity.NONE);

/**
 * How messages come out of the decoder. 64-bit numbers become doubles: what a double cannot hold
 * comes out above `Number.MAX_SAFE_INTEGER`, and whoever reads it refuses it.
 */
const loaderOptions = { longs: Number, enums: String, defaults: true, oneofs: true };

// Read as one: what reflection tells of a package would be that of its first file otherwise.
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
 * What a server answers, for whoever asks it by reflection. Every message bears the descriptors of
 * all files that it was read with: one of them is enough, and all would be decoded at each start.
 */
export const describedFiles: PackageDefinition = Object.fromEntries(
  Object.entries(definition)
    .filter(([, { fileDescriptorProtos }]) => fileDescriptorProtos !== undefined)
    .slice(0, 1),
);
