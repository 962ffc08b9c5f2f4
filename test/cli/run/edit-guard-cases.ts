import assert from 'node:assert/strict';
import { EditGuard, editWindowMs, type ListedServers } from '../../../src/cli/run/edit-guard.ts';
import type { MemberChange, NodeId } from '../../../src/common/types.ts';
import type { Config } from '../../../src/consensus/state/types.ts';
import { threeServers } from '../../consensus/fixtures.ts';
import { put, remove } from '../../consensus/membership/leader-fixtures.ts';
import type { Case } from '../../fixtures/cases.ts';

const demote = (id: string): MemberChange => ({
  type: 'setVoter',
  id: id as NodeId,
  isVoter: false,
});
const split = (names: string): string[] => names.split(' ').filter(Boolean);
const removeAll = (names: string): MemberChange[] => split(names).map(remove);

/** Builds a configuration from names separated by spaces. Those that start with `v` vote. */
const toConfig = (names: string): Config => ({
  ...threeServers,
  members: split(names).map(id => ({
    ...{ id: id as never, address: `${id}:1`, directoryId: id as never },
    ...{ hasMoved: false, isLeaving: false },
    ...(id.startsWith('v') ? { isVoter: true } : { isVoter: false, staysNonVoter: true }),
  })),
});

const toFile = (names: string, { port = 1, isVoter = true } = {}): ListedServers =>
  new Map(split(names).map(id => [id, { address: `${id}:${port}`, isVoter }]));

/** Returns a function that tells whether the guard of `ownId` holds an edit. */
function createGuard(ownId: string) {
  const guard = new EditGuard(ownId);
  return async (
    members: string,
    changes: readonly MemberChange[],
    files: Readonly<Record<string, ListedServers | undefined>> = {},
    nowMs = 0,
  ): Promise<boolean> => {
    const fetchFile = async (id: string) => (id in files ? files[id] : toFile(members));
    return (await guard.check(changes, toConfig(members), fetchFile, nowMs)) !== undefined;
  };
}

const three = 'v0 v1 v2 x0';
const five = 'v0 v1 v2 v3 v4';
const edits: readonly (readonly [string, string, readonly MemberChange[], isHeld: boolean])[] = [
  ['removes one of three voters', three, removeAll('v1'), false],
  ['removes half of the voters', 'v0 v1 v2 v3', removeAll('v2 v3'), false],
  ['only adds servers', 'v0', [put('v1'), put('v2')], false],
  ['lists members as they are', three, [put('v1'), put('v2'), remove('v9'), demote('x0')], false],
  ['removes both non-voters', 'v0 v1 v2 x0 x1', removeAll('x0 x1'), false],
  ['removes most voters', three, removeAll('v1 v2'), true],
  ['demotes most voters', three, [demote('v1'), demote('v2')], true],
  ['moves most voters', three, [put('v1', 'v1:2'), put('v2', 'v2:2')], true],
  [
    'removes, demotes and moves a voter each',
    five,
    [remove('v1'), demote('v2'), put('v3', 'v3:2')],
    true,
  ],
  ['replaces most voters', three, [put('v7'), put('v8'), ...removeAll('v1 v2')], true],
  ['removes most non-voters', 'v0 v1 v2 x0 x1 x2 x3', removeAll('x0 x1 x2'), true],
];

export const editGuardCases: readonly Case[] = [
  ...edits.map(([effect, members, changes, isHeld]) => ({
    title: `an edit of one voter's file that ${effect} is ${isHeld ? 'held' : 'proposed'}`,
    run: async () => assert.equal(await createGuard('v0')(members, changes), isHeld),
  })),
  {
    title: 'an edit is proposed once a majority of the voters has it, and non-voters do not count',
    run: async () => {
      const isHeld = createGuard('x0');
      const [changes, file] = [removeAll('v1 v2'), toFile('v0 x0')];
      assert.equal(await isHeld(three, changes, { v0: file, x0: file }), true);
      assert.equal(await isHeld(three, changes, { v0: file, v1: undefined }), true);
      assert.equal(await isHeld(three, changes, { v0: file, v1: toFile('v0 v1') }), true);
      assert.equal(await isHeld(three, changes, { v0: file, v1: file }), false);
    },
  },
  {
    title: 'a voter has an edit only if its file has the same roles and addresses',
    run: async () => {
      const isHeld = createGuard('v0');
      const moves = [put('v1', 'v1:2'), put('v2', 'v2:2')];
      assert.equal(await isHeld(three, moves, { v1: toFile(three, { port: 3 }) }), true);
      assert.equal(await isHeld(three, moves, { v1: toFile(three, { port: 2 }) }), false);
      const demotions = [demote('v1'), demote('v2')];
      assert.equal(
        await isHeld(three, demotions, { v1: toFile(three, { isVoter: false }) }),
        false,
      );
    },
  },
  {
    title: 'edits in quick succession count together, and those far apart do not',
    run: async () => {
      for (const delayMs of [1000, editWindowMs]) {
        const isHeld = createGuard('v0');
        assert.equal(await isHeld('v0 v1 v2', removeAll('v2')), false);
        assert.equal(await isHeld('v0 v1', removeAll('v1'), {}, delayMs), delayMs < editWindowMs);
      }
    },
  },
  {
    title: 'an edit that was undone does not count toward the next one',
    run: async () => {
      const isHeld = createGuard('v0');
      assert.equal(await isHeld(three, removeAll('v2')), false);
      assert.equal(await isHeld(three, removeAll('v1')), false);
    },
  },
  {
    title: 'a held edit stays held until an admin has made all of its removals',
    run: async () => {
      const isHeld = createGuard('v0');
      const changes = removeAll('v2 v3 v4');
      assert.equal(await isHeld(five, changes), true);
      assert.equal(await isHeld('v0 v1 v2 v3', changes, {}, 2 * editWindowMs), true);
      assert.equal(await isHeld('v0 v1', changes, {}, 2 * editWindowMs), false);
    },
  },
];
