import { fileURLToPath } from 'node:url';
import protobuf, { type Type } from 'protobufjs';
import { packageRoot } from '../../common/platform/package.ts';

export const etcdProtoPath = fileURLToPath(new URL('proto/etcd.proto', packageRoot));

/** The messages and services of proto/etcd.proto, with the field names as written there. */
export const etcdSchema = new protobuf.Root().loadSync(etcdProtoPath, { keepCase: true });
etcdSchema.resolveAll();

export const messageType = (name: string): Type => etcdSchema.lookupType(`etcdserverpb.${name}`);
