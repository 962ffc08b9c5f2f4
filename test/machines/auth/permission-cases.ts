import assert from 'node:assert/strict';
import { type ByteString, encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { builtInRoles, supportsPrefix } from '../../../src/machines/auth/grant.ts';
import type { Principal } from '../../../src/machines/auth/principal.ts';
import { actionsByResource } from '../../../src/machines/contract/permission.ts';
import { keyRange, revisionProbe } from '../../../src/machines/kv/key-range.ts';
import {
  authorizeQuery,
  authorizeTransaction,
  authorizeWatch,
} from '../../../src/machines/runtime/access/authorize.ts';
import { watchNames } from '../../../src/machines/runtime/query.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, txn } from '../../fixtures/commands.ts';
import { addJob, putSchedule } from '../../fixtures/state-fillers.ts';
import { conditions, operations, queries } from '../runtime/generators.ts';
import {
  defaultInput,
  type PermissionRow,
  permissionTable,
  queueStatusNames,
} from './permission-table.ts';
import { admin, createToken, grants, SecuredLog, server, token } from './secured-log.ts';

type Kind = keyof typeof permissionTable;

const registeredNames: Record<Kind, readonly string[]> = {
  operations: operations.map(({ name }) => name),
  conditions: conditions.map(({ name }) => name),
  queries: queries.map(({ name }) => name),
  watches: watchNames,
};

const callers: Record<string, Principal | undefined> = {
  ...Object.fromEntries([...builtInRoles.keys(), 'roleless'].map(name => [name, token(name)])),
  server,
  gateway: { kind: 'gateway', name: 'gateway' },
  anonymous: { kind: 'anonymous' },
  none: undefined,
  unknownToken: token('unknown'),
  unknownUser: { kind: 'user', name: 'unknown' },
};

function createLog(): SecuredLog {
  const log = new SecuredLog();
  log.run({ type: 'raiseLevel', level: featureLevels.streamDeletion });
  for (const name of [...builtInRoles.keys()].filter(role => role !== 'admin')) {
    log.expect('done', admin, { op: 'auth.addUser', name, roles: [name] }, createToken(name, name));
  }
  log.addUser('roleless');
  log.addUser('custom');
  const queue = 'app/q';
  const takers = [{ id: 'x', worker: 'w', queues: [queue], max: 1, leaseMs: undefined }];
  const schedule = { ...putSchedule('x', 10), queue } as Operation;
  log.expect('done', admin, addJob('x', { queue }), { op: 'jobs.claim', takers }, schedule);
  return log;
}

function findDenial(
  { at }: SecuredLog,
  principal: Principal | undefined,
  kind: Kind,
  name: string,
  overrides: object,
) {
  const input = { ...defaultInput, ...overrides, op: name, on: name } as never;
  if (kind === 'queries') return authorizeQuery(at, principal, name as never, input);
  if (kind === 'watches') return authorizeWatch(at, principal, name as never, input);
  const checkIn = (part: string) =>
    authorizeTransaction(at, principal, { ...txn(), [part]: [input] });
  if (kind === 'conditions') return checkIn('compare');
  assert.deepEqual(checkIn('failure'), checkIn('success'), name);
  return checkIn('success');
}

/** Replacements for a grant that must not suffice: none, a narrower prefix, or another action. */
function listWeakerGrants(grant: string, name: string): string[][] {
  const [{ resource, action, prefix } = assert.fail()] = grants(grant);
  const includesRead = (other: string): boolean =>
    ['locks', 'machines', 'services'].includes(resource) ||
    other === 'work' ||
    queueStatusNames.includes(name);
  const otherActions = actionsByResource[resource].filter(
    other => other !== action && !(action === 'read' && includesRead(other)),
  );
  const narrower = supportsPrefix(resource) ? [`${resource}:${action}:${prefix}z`] : [];
  return [[], narrower, otherActions.map(other => `${resource}:${other}`)];
}

function checkRule(log: SecuredLog, kind: Kind, name: string, row: PermissionRow): void {
  for (const [caller, principal] of Object.entries(callers)) {
    const denial = /^(none|anonymous|unknown)/.test(caller)
      ? 'unauthenticated'
      : 'permissionDenied';
    const expected = row.callers.split(' ').includes(caller) ? undefined : denial;
    assert.equal(
      findDenial(log, principal, kind, name, row.input)?.code,
      expected,
      `${name} by ${caller}`,
    );
  }
  const allows = (granted: readonly string[]): boolean => {
    log.expect('done', admin, { op: 'auth.putRole', name: 'custom', grants: grants(...granted) });
    return findDenial(log, token('custom'), kind, name, row.input) === undefined;
  };
  if (queueStatusNames.includes(name))
    for (const action of actionsByResource.queues)
      assert.ok(allows([`queues:${action}`]), `${name} with queues:${action}`);
  for (const [index, grant] of row.grants.entries()) {
    assert.ok(allows(row.grants), `${name} with ${row.grants}`);
    for (const weaker of listWeakerGrants(grant, name)) {
      assert.ok(!allows(row.grants.toSpliced(index, 1, ...weaker)), `${name} without ${grant}`);
    }
  }
}

/** Readable prefixes, the bounds of a range, and whether the prefixes cover it. */
const ranges: readonly (readonly [string[], string, string, boolean])[] = [
  [['app/'], 'app/', 'app0', true],
  [['app/'], 'app/\xff', 'app0', true],
  [['app/'], 'app/', 'app0\0', false],
  [['app/'], 'app.\xff', 'app0', false],
  [['app/'], 'app', 'app\0', false],
  [['app/'], 'app0', 'app0\0', false],
  [['app/'], 'app/', '', false],
  [['app/'], '', 'app0', false],
  [['app/'], 'z', 'app0', false],
  [['b', 'ab', 'a'], 'a', 'c', true],
  [['a', 'c'], 'a', 'd', false],
  [['é'], encodeUtf8('é'), encodeUtf8('ê'), true],
  [['é'], '\xe9', '\xea', false],
  [[''], '', '', true],
  [[''], '\0', '', false],
  [[''], '\0lock\0a', '\0lock\0b', false],
  [[], revisionProbe.start, revisionProbe.end, true],
];

export const permissionCases: readonly Case[] = [
  ...(Object.keys(permissionTable) as Kind[]).map(kind => ({
    title: `all ${kind} are in the permission table, and allow exactly the callers and grants listed there`,
    run: () => {
      const rows = permissionTable[kind];
      assert.deepEqual(
        new Set(rows.flatMap(({ names }) => names.split(' '))),
        new Set(registeredNames[kind]),
      );
      const log = createLog();
      for (const row of rows)
        for (const name of row.names.split(' ')) checkRule(log, kind, name, row);
    },
  })),
  {
    title:
      'access to a key range requires grants that cover all of it, and prefix grants exclude reserved keys',
    run: () => {
      for (const [prefixes, start, end, isCovered] of ranges) {
        const log = new SecuredLog();
        const ann = log.addUser(
          'ann',
          ...prefixes.map(prefix => `keys:read${prefix && ':'}${prefix}`),
        );
        const range = keyRange({ start: start as ByteString, end: end as ByteString, limit: 1 });
        const denial = authorizeQuery(log.at, ann, 'keys.range', range);
        assert.equal(denial === undefined, isCovered, JSON.stringify([prefixes, start, end]));
      }
    },
  },
  {
    title: 'a permission error names the caller and the missing grant',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'keys:write:a');
      assert.deepEqual(log.send(ann, txn(putKey('b', ''))), {
        type: 'aborted',
        place: undefined,
        reason: 'permissionDenied user ann (token ann) lacks keys:write on "b"',
      });
    },
  },
];
