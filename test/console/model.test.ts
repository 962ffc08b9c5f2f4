import test from 'ava';
import * as fc from 'fast-check';
import type { Cluster, Member } from '../../src/console/model/cluster-types.ts';
import { formatBytes, formatDuration, formatRelativeTime } from '../../src/console/model/format.ts';
import { isGranted, listPrefixes } from '../../src/console/model/grants.ts';
import { detectLineEnding, getPrefixEnd } from '../../src/console/model/keys.ts';
import { createSample, estimateQuantile } from '../../src/console/model/samples.ts';
import { buildForest, listBrokenLinks } from '../../src/console/model/topology.ts';
import { layOutTree } from '../../src/console/model/tree-geometry.ts';

const seeded = { seed: 1, numRuns: 300 };

test('the replication tree shows every server once and without overlap, even if sources form cycles', async t => {
  const server = fc.record({ reachable: fc.boolean(), source: fc.option(fc.nat(9)) });
  const servers = fc.array(server, { minLength: 1, maxLength: 9 });
  const property = fc.property(servers, fc.integer({ min: 300, max: 1400 }), (list, width) => {
    const members = list.map(({ reachable, source }, index) => ({
      id: `n${index}`,
      reachable,
      sync_source: source === null ? null : `n${source}`,
    }));
    const nodes = buildForest(members, 'n0');
    t.is(nodes[0]?.member.id, 'n0');
    t.is(nodes.length, members.length);
    t.true(
      nodes.every(({ member, parent }) => parent === undefined || parent === member.sync_source),
    );
    const { corners, cardWidth, cardHeight, height } = layOutTree(nodes, width);
    t.is(corners.size, members.length);
    for (const corner of corners.values()) {
      const overlapping = [...corners.values()].filter(
        ({ x, y }) => Math.abs(x - corner.x) < cardWidth && Math.abs(y - corner.y) < cardHeight,
      );
      t.is(overlapping.length, 1);
      t.true(corner.x > -1 && corner.y >= 0 && corner.y + cardHeight <= height);
    }
  });
  await fc.assert(property, seeded);
});

test('a link counts as broken only if a server uses it and gets no reply', t => {
  const member = (id: string, gossip: Record<string, [direct: boolean, probed: boolean]>) => ({
    ...{ id, reachable: true },
    gossip: Object.entries(gossip).map(([server, [direct, probed]]) => ({
      server,
      direct,
      probed,
    })),
  });
  const members = [
    member('n0', { n1: [true, true], n2: [false, false] }),
    member('n1', { n0: [false, false], n2: [false, false] }),
    member('n2', { n0: [false, false], n1: [false, true] }),
  ];
  t.deepEqual(listBrokenLinks({ members } as unknown as Cluster), [['n1', 'n2']]);
});

test('the end of a prefix bounds exactly the keys with that prefix, in UTF-8 order', async t => {
  const unit = fc.constantFrom('a', 'b', '\x7f', '\ud7ff', '\ue000', '\uffff', '😀', '\u{10ffff}');
  const text = fc.string({ unit, maxLength: 3 });
  const compare = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));
  const property = fc.property(text, text, (prefix, key) => {
    const end = getPrefixEnd(prefix);
    t.true(end.isWellFormed());
    t.is(
      compare(key, prefix) >= 0 && (end === '' || compare(key, end) < 0),
      key.startsWith(prefix),
    );
  });
  await fc.assert(property, seeded);
});

test('only values with uniform line endings can be edited', t => {
  t.deepEqual(['a\nb', 'a\r\nb\r\n', 'a\r\nb\n', 'a\rb'].map(detectLineEnding), [
    '\n',
    '\r\n',
    undefined,
    undefined,
  ]);
});

test('grants apply to their prefix, and imply read only where using a resource involves reading it', t => {
  const grants = ['keys:write:a:b/', 'queues:submit:mail', 'queues:work:mail', 'journal:write'];
  t.deepEqual(listPrefixes(grants, 'queues:read'), ['mail']);
  t.true(isGranted(grants, 'keys:write', 'a:b/c'));
  t.false(isGranted(grants, 'keys:write', 'a:c'));
  t.false(isGranted(grants, 'keys:read', 'a:b/c'));
  t.false(isGranted(grants, 'queues:read'));
  t.deepEqual(listPrefixes(['queues:submit', 'queues:manage'], 'queues:read'), []);
  t.false(isGranted(grants, 'journal:read'));
  t.true(isGranted(['cluster:admin'], 'services:deploy'));
});

test('a quantile is interpolated within its bucket, and capped at the last bound', t => {
  const histogram = { bounds_ms: [1, 2, 4], counts: [0, 2, 6, 2] };
  t.deepEqual(
    [0.1, 0.5, 0.99].map(quantile => estimateQuantile(histogram, quantile)),
    [1.5, 3, 4],
  );
  t.is(estimateQuantile({ bounds_ms: [1], counts: [0, 0] }, 0.5), null);
});

test('a sample counts writes once, sums reads, and ignores restarts and long gaps', t => {
  const observe = (atMs: number, ...totals: readonly (readonly [number, number])[]) => {
    const members = totals.map(
      ([writes, reads], index) => ({ id: `n${index}`, totals: { writes, reads } }) as Member,
    );
    return { atMs, cluster: { leader: 'n0', members: members as readonly Member[] } as Cluster };
  };
  const before = observe(0, [100, 10], [0, 10], [100, 10]);
  t.like(createSample(before, observe(2000, [120, 14], [120, 12], [3, 0])), {
    writesPerSecond: 10,
    readsPerSecond: 3,
    commitP99Ms: null,
  });
  t.is(createSample(before, observe(60_000, [120, 14])).writesPerSecond, null);
});

test('durations, sizes and times use a fitting unit', t => {
  t.deepEqual([0, 0.254, 42.4, 1500, 90_000, 150_000, 3_600_000].map(formatDuration), [
    '0 ms',
    '0.25 ms',
    '42 ms',
    '1.5 s',
    '90 s',
    '2.5 min',
    '1 h',
  ]);
  t.deepEqual([0, 999, 1536, 2 ** 30].map(formatBytes), ['0 B', '999 B', '1.5 KiB', '1 GiB']);
  t.deepEqual(
    [-5500, 300, 7_200_000].map(ms => formatRelativeTime(ms, 0)),
    ['5 s ago', 'now', 'in 2 h'],
  );
});
