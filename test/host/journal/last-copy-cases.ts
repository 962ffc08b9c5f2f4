import assert from 'node:assert/strict';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { intersectRanges, type SeqRanges, subtractRanges } from '../../../src/common/seq-range.ts';
import type { MemberChange, NodeId } from '../../../src/common/types.ts';
import { takeInventory } from '../../../src/host/journal/journal-inventory.ts';
import { findLastCopies, type Removal } from '../../../src/host/journal/last-copies.ts';
import { requireNoCopy } from '../../../src/requests/journal-lost.ts';
import { RemovalGuard } from '../../../src/server/journal/removal-guard.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer } from '../core/stream-cases.ts';

/** Turns a text such as `##..#` into the ranges of its `#`, counted from 1. */
const toRanges = (text: string): SeqRanges =>
  [...text.matchAll(/#+/g)].map(({ index, 0: run }) => ({
    firstSeq: index + 1,
    lastSeq: index + run.length,
  }));

/**
 * Removes the first member. Each has four entries: `#` is intact, `.` is missing and `?` has damage
 * that only a verification finds. A member without a text is down.
 */
async function remove(
  members: readonly (string | undefined)[],
  isReplacement = false,
  leavingCount = 1,
) {
  const { sources } = await createServer();
  const ids = members.map((_, at) => `n${at}` as NodeId);
  const getText = (id: NodeId) => members[ids.indexOf(id)];
  const verified: NodeId[] = [];
  const archives = {
    isReachable: (id: NodeId) => getText(id) !== undefined,
    ask(id: NodeId, verifies: boolean) {
      if (verifies) verified.push(id);
      const text = (getText(id) ?? '').replaceAll('?', verifies ? '.' : '#');
      return Promise.resolve({ readable: toRanges(text), archivedSeq: 4 });
    },
  };
  const [leaving, staying] = [ids.slice(0, leavingCount), ids.slice(leavingCount)];
  const removal = { leaving, staying, isReplacement, replacesAll: staying.length === 0 };
  const problem = await findLastCopies(sources, archives, removal);
  return [problem?.match(/entries ([^.]+)/)?.[1] ?? 'allowed', ...verified].join(' ');
}

/** Returns a guard of three members, whose checks end when the test says so. */
function createGuard() {
  const members = ['n0', 'n1', 'n2'].map(id => ({ id, directoryId: id }));
  const config = { id: { term: 1, version: 1 }, members };
  const checks: (Removal & PromiseWithResolvers<string | undefined>)[] = [];
  const context = {
    host: { view: () => ({ config }), now: () => 0 },
    timers: {
      after(_: number, run: () => void) {
        const timer = setImmediate(run);
        return () => clearImmediate(timer);
      },
    },
  };
  const guard = new RemovalGuard(context as never, removal => {
    const verdict = Promise.withResolvers<string | undefined>();
    checks.push({ ...removal, ...verdict });
    return verdict.promise;
  });
  const check = (id: string, fields = {}) =>
    guard.check([{ type: 'remove', id, ...fields } as MemberChange]);
  return { config, checks, check, guard };
}

export const lastCopyCases: readonly Case[] = [
  {
    title: 'the difference and the intersection of ranges equal those of their numbers',
    run() {
      const random = new Random(1);
      const createText = () => Array.from({ length: 12 }, () => random.pick(['#', '.'])).join('');
      for (let count = 0; count < 500; count += 1) {
        const [first, second] = [createText(), createText()];
        const keep = (mark: string) =>
          toRanges([...first].map((own, at) => (second[at] === mark ? own : '.')).join(''));
        assert.deepEqual(subtractRanges(toRanges(first), toRanges(second)), keep('.'));
        assert.deepEqual(intersectRanges(toRanges(first), toRanges(second)), keep('#'));
      }
    },
  },
  {
    title: "a server's inventory leaves out its trimmed, missing and lost entries",
    async run() {
      const server = await createServer();
      for (let file = 0; file < 3; file += 1) {
        server.post(2);
        await server.save();
      }
      server.post(2);
      server.trim(2);
      server.run({ op: 'journal.declareLost', firstSeq: 6, lastSeq: 6 });
      server.disk.remove(server.archive.files[1]?.path ?? '');
      await server.restart();
      const expected = { readable: toRanges('.#..#.##'), archivedSeq: 6 };
      assert.deepEqual(takeInventory(server.sources), expected);
    },
  },
  {
    title: 'a removal is refused exactly if the member may have entries that no other has',
    async run() {
      assert.equal(await remove(['####', '#..#', '##.#']), '3 to 3');
      assert.equal(await remove(['####', '#..#', undefined]), '2 to 3');
      assert.equal(await remove([undefined, '#..#', '#..#']), '2 to 3');
      assert.equal(await remove(['#..#', '#..#', '#..#']), 'allowed');
      assert.equal(await remove([undefined, '#..#', '#..#'], true), 'allowed');
      assert.equal(await remove(['####', '#..#', '#..#'], true), '2 to 3');
    },
  },
  {
    title: 'the members that stay verify their archives if an entry would have only one copy',
    async run() {
      assert.equal(await remove(['####', '####', '####']), 'allowed');
      assert.equal(await remove([undefined, '####']), 'allowed');
      assert.equal(await remove(['####', '####']), 'allowed n1');
      assert.equal(await remove(['####', '#?##']), '2 to 2 n1');
      assert.equal(await remove(['####', '#?##', '#.##']), '2 to 2 n1 n2');
      assert.equal(await remove(['####', '##?#', '#.##']), 'allowed n1 n2');
    },
  },
  {
    title: 'all members are replaced only if each has what any of them has',
    async run() {
      assert.equal(await remove(['####', '#?##', '####'], true, 3), '2 to 2 n0 n1 n2');
      assert.equal(await remove(['#?##', '#.##', undefined], true, 3), 'allowed n0 n1');
      assert.equal(await remove(['#?##'], true, 1), 'allowed');
      const { checks, guard, config } = createGuard();
      await guard.check(config.members.map(({ id }) => ({ type: 'remove', id }) as MemberChange));
      assert.equal(checks[0]?.replacesAll, true);
    },
  },
  {
    title: 'the repetitions of a removal share one check, and a refusal is checked again',
    async run() {
      const { checks, check } = createGuard();
      assert.equal(await check('n2', { isForced: true }), undefined);
      for (let count = 0; count < 3; count += 1) assert.equal((await check('n2'))?.isPending, true);
      assert.equal(checks.length, 1);
      checks[0]?.resolve('the only copy');
      assert.deepEqual(await check('n2'), { isPending: false, problem: 'the only copy' });
      assert.equal((await check('n2'))?.isPending, true);
      checks[1]?.resolve(undefined);
      await yieldToEventLoop();
      assert.equal(await check('n2'), undefined);
    },
  },
  {
    title: 'a removal counts on no member that another one may take',
    async run() {
      const { config, checks, check } = createGuard();
      await check('n2');
      const pending = check('n1');
      assert.deepEqual(checks[1]?.staying, ['n0']);
      config.id = { term: 1, version: 2 };
      checks[1]?.resolve(undefined);
      assert.equal((await pending)?.isPending, true);
    },
  },
  {
    title: 'a range counts as lost only if every member answers that it lacks all of it',
    run() {
      const lacking = { id: 'n0', readable: [] };
      requireNoCopy([lacking]);
      for (const other of [{ readable: toRanges('#') }, { failure: 'it is down' }])
        assert.throws(() => requireNoCopy([lacking, { id: 'n1', ...other }]), { code: 'notLost' });
    },
  },
];
