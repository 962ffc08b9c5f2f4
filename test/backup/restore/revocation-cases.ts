import assert from 'node:assert/strict';
import {
  type LaterRevocations,
  readPointWithRevocations,
} from '../../../src/cli/backup/later-revocations.ts';
import { createClusterId } from '../../../src/common/cluster-lineage.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createToken } from '../../machines/auth/secured-log.ts';
import { BackedUpLog } from '../harness.ts';

const addUser = (name: string): Operation[] => [
  { op: 'auth.addUser', name, roles: [] },
  createToken(name, name),
];
const revokeToken = (id: string): Operation => ({ op: 'auth.revokeToken', id });

async function secure(log: BackedUpLog, ...users: string[]): Promise<BackedUpLog> {
  log.tick([{ op: 'auth.bootstrap', id: 'admin', hash: 'hash-admin' }, ...users.flatMap(addUser)]);
  await log.backUp();
  return log;
}

async function store(log: BackedUpLog, ...operations: Operation[]): Promise<void> {
  log.tick(operations);
  await log.backUp();
}

const readRevocations = (log: BackedUpLog, index: number) =>
  readPointWithRevocations(log.options, { index }, async ({ header }) => header.laterRevocations);

/** Leaves out the numbers of users. */
const listNames = (revocations: LaterRevocations | undefined): string[] =>
  (revocations?.rights ?? []).map(({ right }) => right.replace(/ \d+$/, '')).sort();

export const laterRevocationCases: readonly Case[] = [
  {
    title: 'an earlier point carries the revocations of later points, also across a gap',
    async run() {
      const log = await secure(new BackedUpLog(), 'ann', 'bob', 'kept');
      const { index } = log;
      const certificate = { serial: 'ab', name: 'n1', expiresAtMs: 2 ** 50 };
      log.tick([{ op: 'auth.removeUser', name: 'bob' }, ...addUser('newer')]);
      await log.compact().backUp();
      await store(log, revokeToken('ann'), { op: 'auth.revokeCertificate', ...certificate });
      const revocations = await readRevocations(log, index);
      assert.deepEqual(listNames(revocations), ['token ann', 'token bob', 'user bob']);
      assert.deepEqual(revocations?.certificates, [certificate]);
      assert.equal(await readRevocations(log, (await log.readCatalog()).lastIndex), undefined);
    },
  },
  {
    title: 'a damaged later object costs only the revocations from it on, and is reported',
    async run() {
      const log = await secure(new BackedUpLog(), 'ann', 'bob');
      const { index } = log;
      await store(log, revokeToken('ann'));
      await store(log, revokeToken('bob'));
      const { key = '' } = (await log.readCatalog()).log.at(-1) ?? {};
      log.store.objects.set(key, Buffer.from('damaged'));
      assert.deepEqual(listNames(await readRevocations(log, index)), ['token ann']);
      assert.match(log.reports.join('\n'), /later revocations may be missing/);
    },
  },
  {
    title: "a point carries a successor's revocations, but not the rights that it never had",
    async run() {
      const log = await secure(new BackedUpLog().write(20), 'ann', 'bob', 'newer');
      const successorId = createClusterId(log.clusterId, 1, '01234567');
      const successor = await secure(new BackedUpLog(log.store, successorId), 'ann', 'bob');
      await store(successor, revokeToken('ann'));
      const unrelated = await secure(new BackedUpLog(log.store, 'b'), 'bob');
      await store(unrelated, revokeToken('bob'));
      assert.deepEqual(listNames(await readRevocations(log, log.index)), ['token ann']);
    },
  },
];
