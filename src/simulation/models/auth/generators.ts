import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Grant } from '../../../machines/auth/grant.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import type { Random } from '../../core/random.ts';
import type { NamedQuery } from '../model.ts';

const userNames = ['admin', 'ann', 'bob'] as const;
const roleNames = ['admin', 'writer', 'red', 'red', 'blue'] as const;
const grants: readonly [Grant, ...Grant[]] = [
  { resource: 'cluster', action: 'admin', prefix: '' },
  { resource: 'keys', action: 'write', prefix: 'a' },
  { resource: 'keys', action: 'write', prefix: 'ab' },
  { resource: 'keys', action: 'write', prefix: 'b' },
  { resource: 'keys', action: 'read', prefix: '' },
];

export const randomTokenId = (random: Random): string => `t${random.below(12)}`;

/**
 * Generates a random auth operation. It uses only a few names, so that operations often conflict.
 */
export function randomAuthOperation(random: Random): Operation {
  const pickSome = <Item>(items: readonly [Item, ...Item[]], max: number): Item[] =>
    Array.from({ length: random.below(max + 1) }, () => random.pick(items));
  const [name, role, id] = [random.pick(userNames), random.pick(roleNames), randomTokenId(random)];
  const hash = `hash-${id}`;
  const ttlMs = random.pick([undefined, undefined, 2000]);
  const certificate = { serial: `${random.below(4)}`, name, expiresAtMs: 0 };
  if (random.chance(0.2)) {
    const [prefix, read, write] = [
      random.pick(grants).prefix,
      random.chance(0.5),
      random.chance(0.5),
    ];
    return random.pick<Operation>([
      { op: 'auth.setPassword', user: name, id, hash, salt: id, addsUser: random.chance(0.3) },
      { op: 'auth.addRole', name: role },
      { op: 'auth.setKeyAccess', name: role, prefix, read, write },
      { op: 'auth.purgeRole', name: role },
    ]);
  }
  if (random.chance(0.75)) {
    return random.pick<Operation>([
      { op: 'auth.addUser', name, roles: pickSome(roleNames, 2) },
      { op: 'auth.changeUser', name, add: pickSome(roleNames, 1), remove: pickSome(roleNames, 1) },
      { op: 'auth.putRole', name: role, grants: pickSome(grants, 3) },
      { op: 'auth.changeRole', name: role, add: pickSome(grants, 1), remove: pickSome(grants, 1) },
      { op: 'auth.createToken', id, hash, user: name, label: '', ttlMs },
    ]);
  }
  return random.pick<Operation>([
    { op: 'auth.removeUser', name },
    { op: 'auth.removeRole', name: role },
    { op: 'auth.revokeToken', id },
    { op: 'auth.bootstrap', id, hash },
    { op: 'auth.recover', id, hash },
    { op: 'auth.registerCertificate', ...certificate, member: undefined },
    { op: 'auth.revokeCertificate', ...certificate },
    { op: 'auth.invite', name, proofHash: `hash-${name}`, sealed: encodeUtf8(hash), ttlMs: 2000 },
    { op: 'auth.removeInvitation', name },
    { op: 'auth.record', author: name, action: 'BACKUP' },
    { op: 'auth.recordTokenUse', uses: [{ id, ageMs: ttlMs ?? 0 }] },
  ]);
}

export const randomAuthQuery = (random: Random): NamedQuery =>
  random.pick<NamedQuery>([
    { name: 'auth.users', query: {} },
    { name: 'auth.roles', query: {} },
    { name: 'auth.tokens', query: { user: random.pick([undefined, ...userNames]) } },
    { name: 'auth.tokenUses', query: {} },
    { name: 'auth.revokedSerials', query: {} },
    { name: 'auth.invitations', query: {} },
  ]);
