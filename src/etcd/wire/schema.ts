import protobuf, { type Type } from 'protobufjs';
import { schema } from '../../transport/generated/etcd-schema.ts';

/** The messages and services of proto/etcd*.proto, with the field names as written there. */
export const etcdSchema = protobuf.Root.fromJSON(schema);

export const messageType = (name: string): Type => etcdSchema.lookupType(`etcdserverpb.${name}`);
