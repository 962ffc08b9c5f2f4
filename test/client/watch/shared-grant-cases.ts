import assert from 'node:assert/strict';
import { setImmediate as settle } from 'node:timers/promises';
import { WatchFeed } from '../../../src/client/watch/watch-feed.ts';
import { WatchMultiplexer } from '../../../src/client/watch/watch-multiplexer.ts';
import { watchRouting } from '../../../src/client/watch/watch-routing.ts';
import type { WatchSpec, WatchStreamSpec } from '../../../src/client/watch/watch-stream.ts';
import { type ByteString, endOfKey, endOfPrefix } from '../../../src/common/codec/byte-string.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { checkPermission } from '../../../src/machines/auth/check-permission.ts';
import { type Grant, parseGrant } from '../../../src/machines/auth/grant.ts';
import { Rights } from '../../../src/machines/auth/rights.ts';
import { lockKey } from '../../../src/machines/kv/reserved.ts';
import { watchPermission } from '../../../src/machines/runtime/query.ts';
import type { WatchFilter, WatchName } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';

type Subject = { readonly machine: WatchName; readonly filter: WatchFilter<WatchName> };

const events = { puts: true, deletes: true, withPrevious: false };
const keys = (start: string, end: string = endOfKey(start as ByteString)): Subject => ({
  machine: 'keys',
  filter: { start: start as ByteString, end: end as ByteString, ...events },
});
const keysUnder = (prefix: string): Subject => keys(prefix, endOfPrefix(prefix as ByteString));
const tail = (stream: string | undefined, prefix?: string): Subject => ({
  machine: 'journal.select',
  filter: { stream, prefix, sinceMs: undefined, history: undefined },
});
const jobs = (id?: string): Subject => ({ machine: 'jobs', filter: { queue: 'mail', id } });

/** Opens watches for a user with these grants. Returns the open streams and the watches' errors. */
async function openAll(grantTexts: readonly string[], subjects: readonly Subject[]) {
  const grants = grantTexts.map(text => parseGrant(text) as Grant);
  const caller = {
    principal: { kind: 'user', name: 'u' },
    rights: new Rights(grants),
    owner: 'u',
  } as const;
  const streams = new Set<WatchStreamSpec<WatchName>>();
  const errors: string[] = [];
  const multiplexer = new WatchMultiplexer(
    spec => {
      streams.add(spec);
      queueMicrotask(() => {
        const denial = checkPermission({}, caller, watchPermission(spec.machine, spec.filter));
        if (denial === undefined) return spec.onChanges([], 0);
        streams.delete(spec);
        spec.onEnd(new ClusterError(denial.code, denial.detail));
      });
      return { close: () => streams.delete(spec), pause: assert.fail, resume: assert.fail };
    },
    { dedicatedMax: 1 },
  );
  for (const subject of subjects) {
    const onEnd = ({ code }: ClusterError) => errors.push(code);
    multiplexer.open(
      { ...subject, after: 0, onChanges: () => undefined, onEnd },
      async () => grants,
    );
    await settle();
  }
  const open = [...streams].map(({ machine, filter }) => ({ machine, filter }));
  multiplexer.close();
  assert.equal(streams.size, 0);
  return { open, errors };
}

export const sharedGrantCases: readonly Case[] = [
  {
    title: 'watches share the widest stream that their grants allow, and the first ones join it',
    async run() {
      const names = ['a/1', 'a/b/2', 'a/3'];
      const rows: readonly (readonly [string[], Subject[], Subject])[] = [
        [['journal:read'], names.map(name => tail(name)), tail(undefined)],
        [
          ['journal:write', 'journal:read:a/b/', 'journal:read:a/'],
          [...names.map(name => tail(name)), tail(undefined, 'a/c')],
          tail(undefined, 'a/'),
        ],
        [
          ['keys:write:a', 'keys:read:a/'],
          [...names.map(name => keys(name)), keys('a/x', 'a0')],
          keysUnder('a/'),
        ],
        [['locks:write:a/'], names.map(name => keys(lockKey(name))), keysUnder(lockKey('a/'))],
        [['queues:read:ma'], ['1', '2', '3'].map(jobs), jobs()],
      ];
      for (const [grants, subjects, shared] of rows)
        assert.deepEqual(await openAll(grants, subjects), { open: [shared], errors: [] });
    },
  },
  {
    title: 'a watch that no single grant covers gets its own stream, where the server decides',
    async run() {
      const subjects = [keys('a1'), keys('a2'), keys('a', 'c'), keys('c')];
      assert.deepEqual(await openAll(['keys:read:a', 'keys:read:b'], subjects), {
        open: [keysUnder('a'), keys('a', 'c')],
        errors: ['permissionDenied'],
      });
    },
  },
  {
    title: 'an idle tail of one stream gets progress after it has joined, and after a removal',
    run() {
      const feed = new WatchFeed(watchRouting['journal.select'] as never, 0, 0);
      const tails = [
        tail(undefined, 'a'),
        tail('a'),
        { ...tail('a'), reader: { beganAfter: 0, continuesStream: true } },
      ];
      const reports = tails.map(subject => {
        const seen: number[] = [];
        const spec = { ...subject, onChanges: (_: unknown, through: number) => seen.push(through) };
        feed.join({ spec: spec as unknown as WatchSpec<WatchName>, through: 0 });
        return seen;
      });
      for (const revision of [1, 2, 3, 4]) {
        if (revision === 3) feed.removeConcerned({ asOf: 1, removed: [{ key: 'b\0', last: 2 }] });
        feed.publish([], revision);
        feed.reportProgress();
      }
      assert.deepEqual(reports, [[1, 2, 3, 4], [1, 3], [1]]);
    },
  },
];
