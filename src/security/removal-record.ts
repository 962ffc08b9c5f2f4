import { createHash } from 'node:crypto';
import { dayMs } from '../common/units.ts';
import { backdateMs, type CertificateInfo } from './certificates.ts';
import type { Revocation } from './revocation-file.ts';

/*
 * `tls issue` works offline, so the cluster may not know the serial numbers of a removed server. A
 * removal record stands for all certificates that were issued for a name before its removal. It has
 * the form of a certificate's record, with `before-TIME-HASH` as its serial number, so every release
 * stores it, and it outlasts a restore like any revocation.
 */
const serialPattern = /^before-(\S+Z)-([0-9a-f]{16})$/;
const lifetimeMs = 100 * 365 * dayMs;

/** The time of the last removal of each server, by the hash of its name. */
export type Removals = ReadonlyMap<string, number>;

/** Its time is rounded down to a second, as that of a certificate is. */
export function createRemovalRecord(name: string, wallMs: number): Revocation {
  const time = new Date(wallMs).toISOString().replace(/\.\d+/, '');
  const expiresAtMs = Date.parse(time) + lifetimeMs;
  return { serial: `before-${time}-${hashName(name)}`, name, expiresAtMs };
}

/** Collects the removal records among serial numbers. */
export function parseRemovals(serials: Iterable<string>): Removals {
  const removals = new Map<string, number>();
  for (const serial of serials) {
    const [, time = '', hash = ''] = serialPattern.exec(serial) ?? [];
    if (Date.parse(time) > (removals.get(hash) ?? 0)) removals.set(hash, Date.parse(time));
  }
  return removals;
}

/** Returns the time at which the server `name` was last removed. */
export const findRemovalMs = (removals: Removals, name: string): number | undefined =>
  removals.size === 0 ? undefined : removals.get(hashName(name));

/** Returns why a server certificate is invalid, if it was issued before its name was removed. */
export function findRemovalError(
  removals: Removals,
  { identity, validFromMs }: Pick<CertificateInfo, 'identity' | 'validFromMs'>,
): string | undefined {
  if (identity?.kind !== 'server') return undefined;
  const { name } = identity;
  const removedAtMs = findRemovalMs(removals, name);
  if (removedAtMs === undefined || validFromMs + backdateMs >= removedAtMs) return undefined;
  return (
    `the certificate of ${name} is revoked, because it was issued before the removal of ${name} at ` +
    `${new Date(removedAtMs).toISOString()}; run "gossip-raft tls issue server ${name}" on a ` +
    'machine whose clock is past that time, or use another name'
  );
}

/** Whether a revocation, which may be a removal record, applies to a certificate. */
export const appliesTo = ({ serial }: Revocation, certificate: CertificateInfo): boolean =>
  serial === certificate.serial ||
  findRemovalError(parseRemovals([serial]), certificate) !== undefined;

/** A serial number has too little room for a name. */
const hashName = (name: string): string =>
  createHash('sha256').update(name).digest('hex').slice(0, 16);
