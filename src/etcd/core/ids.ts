import { createHash } from 'node:crypto';

/** Returns the stable, positive ID by which etcd clients know a member, or with '' the cluster. */
export function toEtcdId(clusterId: string, member: string): bigint {
  const hash = createHash('sha256').update(`${clusterId}/${member}`).digest();
  return BigInt.asUintN(63, hash.readBigUInt64BE()) | 1n;
}
